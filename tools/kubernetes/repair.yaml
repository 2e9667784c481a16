# Repairs the tables of the job "orders" after each migration of their source, and never deletes a row.
# It has the settings and the secrets of job.yaml or shared.yaml. Give it the job's image.
# oncesink-production(7) has the steps.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders-repair
spec:
  replicas: 1 # also for a shared job
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: orders-repair}
  template:
    metadata:
      labels: {app: orders-repair}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: repair
        image: registry.example.com/oncesink:0.9
        command: [oncesink-recover, repair, --watch, --yes, /etc/oncesink/job/job.conf]
        terminationMessagePolicy: FallbackToLogsOnError
        workingDir: /tmp
        resources:
          requests: {cpu: 100m, memory: 128Mi}
          limits: {memory: 256Mi} # for rows of up to 16 MiB
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: settings, mountPath: /etc/oncesink/job}
        - {name: secrets, mountPath: /etc/oncesink/secrets}
        - {name: keys, mountPath: /tmp}
      volumes:
      - name: settings
        configMap: {name: orders}
      - name: secrets
        secret: {secretName: orders, defaultMode: 0440}
      - name: keys # of the rows that differ
        emptyDir: {}
