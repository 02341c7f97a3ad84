why: If one of them is missing, the status is 422. The source is immutable.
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
- do: POST /api/v1/persistentvolumes
  body:
    metadata:
      name: '{ns}-a'
    spec:
      accessModes:
      - ReadWriteOnce
      storageClassName: none
      csi:
        driver: rbd.csi.ceph.com
        volumeHandle: x
- do: POST /api/v1/persistentvolumes
  body:
    metadata:
      name: '{ns}-a'
    spec:
      capacity:
        storage: 1Gi
      storageClassName: none
      csi:
        driver: rbd.csi.ceph.com
        volumeHandle: x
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
- do: PATCH /api/v1/persistentvolumes/{ns}-a
  body:
    spec:
      csi:
        volumeHandle: other
  content: application/merge-patch+json
