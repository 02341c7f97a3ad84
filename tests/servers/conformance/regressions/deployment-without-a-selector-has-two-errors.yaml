why: The selector is missing, and it does not match the template.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/apps/v1/namespaces/{ns}/deployments
  body:
    metadata:
      name: a
    spec:
      template:
        metadata:
          labels:
            app: a
        spec:
          containers:
          - name: c
            image: registry.example/app:1
