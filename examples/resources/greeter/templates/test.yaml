apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  annotations: { helm.sh/hook: test }
spec:
  restartPolicy: Never
  containers:
    - name: ask
      image: {{ .Values.image }}
      command: [wget, -qO-, {{ .Release.Name }}]
