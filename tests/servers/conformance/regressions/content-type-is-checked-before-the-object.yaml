why: The status is 415, even if the object does not exist. For a custom resource, this comes before the check of the method.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PATCH /api/v1/namespaces/{ns}/configmaps/none
  body: {}
- do: PATCH /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications
  body: {}
