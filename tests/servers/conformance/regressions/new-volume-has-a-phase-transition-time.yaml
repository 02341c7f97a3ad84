why: The server sets lastPhaseTransitionTime when it creates the volume.
steps:
- do: POST /api/v1/persistentvolumes
  body:
    metadata:
      name: '{ns}-a'
    spec:
      capacity:
        storage: 1Gi
      accessModes:
      - ReadWriteOnce
      storageClassName: none
      csi:
        driver: rbd.csi.ceph.com
        volumeHandle: x
