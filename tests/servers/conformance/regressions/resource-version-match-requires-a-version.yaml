why: Without a version, or for Exact with version 0, the status is 422.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: GET /api/v1/namespaces/{ns}/configmaps?resourceVersionMatch=Exact
- do: GET /api/v1/namespaces/{ns}/configmaps?resourceVersion=0&resourceVersionMatch=Exact
- do: GET /api/v1/namespaces/{ns}/configmaps?resourceVersion=5&resourceVersionMatch=Sideways
