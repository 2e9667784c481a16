# A pod for oncesink-recover, with the volume, the settings and the secrets of job.yaml. Give it the
# job's image. Scale the job to 0 first: see oncesink-production(7).
apiVersion: v1
kind: Pod
metadata:
  name: orders-recover
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1 # as process 1, sleep ignores SIGTERM
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    seccompProfile: {type: RuntimeDefault}
  containers:
  - name: recover
    image: registry.example.com/oncesink:0.9
    command: [sleep, infinity]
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
  - name: ledger
    persistentVolumeClaim: {claimName: ledger-orders-0}
  - name: settings
    configMap: {name: orders}
  - name: secrets
    secret: {secretName: orders, defaultMode: 0440}
  - name: sorts # SQLite's temporary files
    emptyDir: {}
