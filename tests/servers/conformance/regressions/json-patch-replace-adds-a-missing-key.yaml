why: For a missing key, replace works like add.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: a
      labels:
        t: x
- do: PATCH /api/v1/namespaces/{ns}/configmaps/a
  body:
  - op: replace
    path: /metadata/labels/n
    value: '9'
  content: application/json-patch+json
