apiVersion: v1
kind: Secret
metadata: {name: vaultwarden-restic, namespace: vaultwarden}
stringData: {RESTIC_REPOSITORY: "rest:http://192.168.1.1:8001/vaultwarden/", RESTIC_PASSWORD: not-a-real-password}
---
apiVersion: volsync.backube/v1alpha1
kind: ReplicationSource
metadata: {name: vaultwarden, namespace: vaultwarden}
spec:
  sourcePVC: vaultwarden
  trigger: {schedule: "0 3 * * *"}
  restic: {repository: vaultwarden-restic, copyMethod: Direct, cacheCapacity: 32Mi, retain: {daily: 7, last: "3"}}
