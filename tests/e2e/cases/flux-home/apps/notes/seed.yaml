apiVersion: batch/v1
kind: Job
metadata: {name: notes-seed, namespace: notes}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: seed, image: "busybox:1", command: [sh, -c, "exit 0"]}]
