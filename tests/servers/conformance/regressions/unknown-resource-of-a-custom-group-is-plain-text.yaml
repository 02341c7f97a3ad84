why: The server returns the text for an unknown path, and not a Status.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: GET /apis/argoproj.io/v1alpha1/namespaces/{ns}/gizmos
- do: GET /apis/argoproj.io/v1alpha1/namespaces/{ns}/gizmos/a
- do: GET /apis/argoproj.io/v2/namespaces/{ns}/applications
- do: POST /apis/argoproj.io/v1alpha1/namespaces/{ns}/gizmos
  body:
    metadata:
      name: a
- do: PATCH /apis/volsync.backube/v1alpha1/namespaces/{ns}/gizmos/a
  body:
    spec: {}
  content: application/merge-patch+json
- do: DELETE /apis/volsync.backube/v1alpha1/namespaces/{ns}/gizmos/a
- do: GET /apis/argoproj.io/v1alpha1/applications/a
- do: DELETE /apis/argoproj.io/v1alpha1/applications/a
- do: GET /apis/argoproj.io/v9
- do: GET /apis/apps/v9
- do: GET /apis/apps/v1/namespaces/{ns}/gizmos/a
