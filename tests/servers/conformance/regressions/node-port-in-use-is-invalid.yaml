why: The port is looked at before the name, so the same request a second time gets 422 and not 409.
steps:
- do: POST /api/v1/namespaces
  body: {metadata: {name: '{ns}'}}
- do: POST /api/v1/namespaces/{ns}/services
  body: {metadata: {name: a}, spec: {type: NodePort, externalTrafficPolicy: Cluster, ports: [{port: 80, nodePort: 30011}]}}
- do: POST /api/v1/namespaces/{ns}/services
  body: {metadata: {name: a}, spec: {type: NodePort, externalTrafficPolicy: Cluster, ports: [{port: 80, nodePort: 30011}]}}
- do: POST /api/v1/namespaces/{ns}/services
  body: {metadata: {name: b}, spec: {ports: [{port: 80}]}}
- do: PATCH /api/v1/namespaces/{ns}/services/b
  body: {spec: {type: NodePort, externalTrafficPolicy: Cluster, ports: [{port: 80, nodePort: 30011}]}}
  content: application/merge-patch+json
- do: DELETE /api/v1/namespaces/{ns}/services/a
