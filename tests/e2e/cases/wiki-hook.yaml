# What the hook of a chart leaves beside wiki.yaml: a finished Pod with the labels of the app.
apiVersion: batch/v1
kind: Job
metadata: {name: wiki-hook, namespace: wiki}
spec:
  template:
    metadata: {labels: {app: wiki}}
    spec:
      restartPolicy: Never
      containers: [{name: hook, image: "busybox:1", command: [sh, -c, "exit 0"]}]
