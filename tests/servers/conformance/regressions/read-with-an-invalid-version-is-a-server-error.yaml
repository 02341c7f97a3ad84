why: GET and WATCH return status 500 without a reason, even if the object does not exist. LIST returns 400.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: GET /api/v1/namespaces/{ns}/configmaps/none?resourceVersion=abc
- do: GET /api/v1/namespaces/{ns}/configmaps?resourceVersion=abc
- do: WATCH /api/v1/namespaces/{ns}/configmaps?resourceVersion=abc
