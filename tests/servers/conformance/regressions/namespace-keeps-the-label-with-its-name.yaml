why: A PUT without the label restores it.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PUT /api/v1/namespaces/{ns}
  body:
    metadata:
      name: '{ns}'
      labels:
        t: x
