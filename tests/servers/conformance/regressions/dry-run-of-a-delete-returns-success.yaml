why: The real DELETE of an object without finalizers returns the same.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/networking.k8s.io/v1/namespaces/{ns}/ingresses
  body:
    metadata:
      name: a
    spec:
      rules:
      - host: a.example
        http:
          paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: s
                port:
                  number: 80
- do: DELETE /apis/networking.k8s.io/v1/namespaces/{ns}/ingresses/a?dryRun=All
