why: The next object does not have to match the selector.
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
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: b
- do: GET /api/v1/namespaces/{ns}/configmaps?limit=1&labelSelector=t=x
- do: GET /api/v1/namespaces/{ns}/configmaps?limit=1&labelSelector=t=x&continue=<token configmaps 0>
