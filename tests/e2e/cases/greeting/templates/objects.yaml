# Helm creates the Secret before the Service, whose port only the API server validates.
apiVersion: v1
kind: Secret
metadata: {name: greeting}
stringData: {text: {{ required "the value text is missing" .Values.text | quote }}}
---
apiVersion: v1
kind: Service
metadata: {name: greeting}
spec:
  ports: [{port: {{ .Values.port }}}]
