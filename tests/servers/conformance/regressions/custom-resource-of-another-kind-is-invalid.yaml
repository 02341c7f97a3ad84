why: The status is 422 for a custom resource, and 400 for a built-in kind.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications
  body:
    apiVersion: argoproj.io/v1alpha1
    kind: Gizmo
    metadata:
      name: a
    spec:
      project: default
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    kind: Gizmo
    metadata:
      name: a
