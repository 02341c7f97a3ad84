why: The controller copies the limit to the status and counts the Pods. A limit of 0 also rejects a dry run. A higher limit allows Pods again.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/resourcequotas
  body:
    metadata:
      name: pm-fence
    spec:
      hard:
        pods: '0'
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
- do: POST /api/v1/namespaces/{ns}/pods?dryRun=All
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
- do: PATCH /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
    spec:
      hard:
        pods: 1M
  content: application/merge-patch+json
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
- do: DELETE /api/v1/namespaces/{ns}/pods/a
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
