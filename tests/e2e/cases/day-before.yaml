# An app that K3s accepts and Talos would not: it adds SYS_MODULE, and the profile `baseline` forbids its type for SELinux.
{apiVersion: v1, kind: Namespace, metadata: {name: tunnel}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: tunnel, namespace: tunnel}
spec:
  schedule: 0 4 29 2 *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: ghcr.io/home/tunnel:1
            securityContext:
              capabilities: {add: [SYS_MODULE]}
              seLinuxOptions: {type: spc_t}
