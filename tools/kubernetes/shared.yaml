# The job "orders", shared by three pods without persistent volumes. Use it instead of job.yaml. Set
# the image, the brokers and the topics. oncesink-production(7) has the steps, also for PostgreSQL.
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders
data:
  job.conf: |
    job.name          = orders
    bootstrap.servers = kafka:9093
    input.topics      = orders
    output.topic      = {topic}-copy
    ledger.path       = /var/lib/oncesink/orders.db
    http.listen       = 0.0.0.0:9500

    delivery.mode       = transactional
    group.share         = true
    group.leave.on.stop = true

    # The files are those of the Secret "orders".
    security.protocol = SASL_SSL
    ssl.ca.location   = /etc/oncesink/secrets/ca.crt
    sasl.mechanisms   = SCRAM-SHA-512
    sasl.username     = orders
    sasl.password     = ${file:/etc/oncesink/secrets/password}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9500"}
    spec:
      terminationGracePeriodSeconds: 90 # more than shutdown.timeout.ms
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: oncesinkd
        image: registry.example.com/oncesink:0.9
        args: [/etc/oncesink/job/job.conf]
        terminationMessagePolicy: FallbackToLogsOnError
        ports:
        - {name: http, containerPort: 9500}
        startupProbe: # the port opens after the ledger: allow an hour for a large one
          httpGet: {path: /livez, port: http}
          periodSeconds: 2
          failureThreshold: 1800
        livenessProbe: # never /readyz: a job that waits must not be killed
          httpGet: {path: /livez, port: http}
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 5
        workingDir: /var/lib/oncesink
        resources:
          requests: {cpu: 100m, memory: 128Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: ledger, mountPath: /var/lib/oncesink}
        - {name: settings, mountPath: /etc/oncesink/job}
        - {name: secrets, mountPath: /etc/oncesink/secrets}
        - {name: sorts, mountPath: /var/tmp}
      volumes:
      - name: ledger
        emptyDir: {}
      - name: settings
        configMap: {name: orders}
      - name: secrets
        secret: {secretName: orders, defaultMode: 0440}
      - name: sorts # SQLite's temporary files
        emptyDir: {}
