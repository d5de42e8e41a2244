# Ordinary manifests. Fill in your own image, role, bucket and database: see docs/services/manifests.md.
apiVersion: v1
kind: Namespace
metadata: { name: shop }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
  namespace: shop
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/shop
---
apiVersion: v1
kind: ConfigMap
metadata: { name: shop, namespace: shop }
data:
  GREETING: Welcome
  BUCKET: example-shop
  OFFER_KEY: offer.txt
---
apiVersion: v1
kind: Secret
metadata: { name: shop, namespace: shop }
stringData:
  DATABASE_URL: postgresql://shop:change-me@database.example.com/shop
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop, namespace: shop }
spec:
  strategy:
    # Room for a trial of all pods, during which the old ones stand by.
    rollingUpdate: { maxSurge: 100%, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: shop }
  template:
    metadata:
      labels: { app.kubernetes.io/name: shop }
    spec:
      serviceAccountName: shop
      securityContext: { runAsUser: 1000 }
      initContainers:
        - name: migrate
          image: registry.example.com/shop:1
          args: [migrate]
          envFrom:
            - secretRef: { name: shop }
      containers:
        - name: shop
          image: registry.example.com/shop:1
          ports:
            - { name: http, containerPort: 8080 }
          envFrom:
            - configMapRef: { name: shop }
            - secretRef: { name: shop }
          readinessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: { cpu: 5m, memory: 96Mi }
---
apiVersion: v1
kind: Service
metadata: { name: shop, namespace: shop }
spec:
  selector: { app.kubernetes.io/name: shop }
  ports:
    - { port: 80, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: shop, namespace: shop }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: shop }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: shop, namespace: shop }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: shop }
  minReplicas: 2
  maxReplicas: 3
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: 50 }
