why: Without a version, the status is 422, and the object is not overwritten.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications
  body: &id001
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata:
      name: a
    spec:
      project: default
- do: PUT /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications/a
  body: *id001
