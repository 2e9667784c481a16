# The job "orders", with a table that Kafka keeps: one pod works, and one is its standby. Neither has a
# persistent volume. Use it instead of job.yaml. Set the image, the brokers, the topics and the SQL.
# oncesink-production(7) has the steps.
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
    pipeline.sql      = /etc/oncesink/job/orders.sql
    ledger.path       = /var/lib/oncesink/orders.db
    http.listen       = 0.0.0.0:9500

    delivery.mode = transactional
    ledger.topic  = orders-ledger

    # The files are those of the Secret "orders".
    security.protocol = SASL_SSL
    ssl.ca.location   = /etc/oncesink/secrets/ca.crt
    sasl.mechanisms   = SCRAM-SHA-512
    sasl.username     = orders
    sasl.password     = ${file:/etc/oncesink/secrets/password}
  orders.sql: |
    CREATE TABLE IF NOT EXISTS revenue (shop TEXT PRIMARY KEY, cents INTEGER);

    INSERT INTO revenue (shop, cents)
    SELECT value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1
    ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;

    INSERT INTO output (partition, key, value, headers, timestamp)
    SELECT partition, key, value, headers, timestamp FROM batch;
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 2
  strategy: # both new pods wait as standbys before the old ones end
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}
  minReadySeconds: 10
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9500"}
    spec:
      terminationGracePeriodSeconds: 90 # more than shutdown.timeout.ms
      automountServiceAccountToken: false
      topologySpreadConstraints: # a standby on the same node would be lost with it
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app: orders}
        matchLabelKeys: [pod-template-hash]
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
        startupProbe: # the port opens before the ledger is restored
          httpGet: {path: /livez, port: http}
          periodSeconds: 2
          failureThreshold: 60
        livenessProbe: # never /readyz: a job that waits must not be killed
          httpGet: {path: /livez, port: http}
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe: # a standby is ready; a pod that restores isn't
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 5
        workingDir: /var/lib/oncesink
        resources:
          requests: {cpu: 100m, memory: 256Mi}
          limits: {memory: 256Mi}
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
      - name: ledger # outlasts a restart of the container; the node needs room for it
        emptyDir: {}
      - name: settings
        configMap: {name: orders}
      - name: secrets
        secret: {secretName: orders, defaultMode: 0440}
      - name: sorts # SQLite's temporary files
        emptyDir: {}
