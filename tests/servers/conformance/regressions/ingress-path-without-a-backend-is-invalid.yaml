why: The reason of the error is Invalid, and not Required.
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
            backend: {}
