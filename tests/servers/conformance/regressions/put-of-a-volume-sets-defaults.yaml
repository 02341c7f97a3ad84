why: A PUT sets volumeMode, as a POST does.
steps:
- do: POST /api/v1/persistentvolumes
  body: &id001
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
- do: PUT /api/v1/persistentvolumes/{ns}-a
  body: *id001
