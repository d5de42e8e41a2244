apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    matchLabels: { app: {{ .Release.Name }} }
  template:
    metadata:
      labels: { app: {{ .Release.Name }} }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: page
          image: {{ .Values.image }}
          command: [sh, -c, 'echo "$GREETING" >/tmp/index.html && exec httpd -f -p 8080 -h /tmp']
          env:
            - name: GREETING
              value: {{ required "a greeting is needed" .Values.greeting | quote }}
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2 }
