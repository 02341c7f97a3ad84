why: The items have no deletion timestamp, and the version is from before the deletion.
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
      finalizers:
      - x.io/f
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: b
      labels:
        t: x
- do: DELETE /api/v1/namespaces/{ns}/configmaps?labelSelector=t=x
- do: GET /api/v1/namespaces/{ns}/configmaps?resourceVersion=<list configmaps 0>&resourceVersionMatch=Exact
