why: The message of the 404 names the object.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: GET /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications/a/scale
