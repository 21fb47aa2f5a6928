# Manifests for the axis processes. To apply them, run: kubectl apply -k deploy/kubernetes
# Deploy PostgreSQL and RabbitMQ (three nodes, quorum queues) with their own Kubernetes operators,
# and put their URLs in the secret "axis-urls" (AXIS_DATABASE_URL, AXIS_AMQP_URL).
# Every pod first runs "axis init", which creates or upgrades the tables, the queues and the keys.
# The keys are stored on the volume. See docs/operate/containers.md.
apiVersion: v1
kind: Namespace
metadata:
  name: axis
  labels: {app.kubernetes.io/name: axis}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: axis
  labels: {app.kubernetes.io/name: axis}
data:
  axis.toml: |
    home = "/var/lib/axis"

    [notary]
    origin = "truc.example.vn/ledger"

    [gateway]
    host = "0.0.0.0"
    port = 8040
    proxies = ["192.0.2.0/24"]  # replace with the addresses of the ingress controller's pods

    [metrics]
    host = "0.0.0.0"
    port = 8049
    folder = "/tmp/metrics"  # per pod; axis-metrics reports the database and queue metrics

    [logs]
    format = "json"
---
# Shared volume for the keys, package content and ledger tiles. Data must be durable after fsync.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: axis
  labels: {app.kubernetes.io/name: axis}
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 500Gi
---
apiVersion: v1
kind: Service
metadata:
  name: axis-gateway
  labels: {app.kubernetes.io/name: axis}
spec:
  selector: {app.kubernetes.io/name: axis, app.kubernetes.io/component: gateway}
  ports:
    - {name: http, port: 8040, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-relay
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: relay}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: relay}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: relay}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [relay]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 1500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-gateway
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: gateway}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: gateway}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [gateway]
          envFrom: [{secretRef: {name: axis-urls}}]
          ports:
            - {name: http, containerPort: 8040}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            timeoutSeconds: 5
          startupProbe:
            httpGet: {path: /health, port: http}
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /health, port: http}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-hub
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: hub}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: hub}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: hub}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [hub]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-notary
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: notary}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: notary}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: notary}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [notary]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-clock
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: clock}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: clock}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: clock}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [clock]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-courier
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: courier}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: courier}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: courier}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [courier]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-peers
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: peers}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: peers}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: peers}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [peer, run]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: axis-metrics
  labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: metrics}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: metrics}
  template:
    metadata:
      labels: {app.kubernetes.io/name: axis, app.kubernetes.io/component: metrics}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: axis:latest
          args: [init, --wait, "300"]
          envFrom: [{secretRef: {name: axis-urls}}]
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: axis
          image: axis:latest
          args: [metrics]
          envFrom: [{secretRef: {name: axis-urls}}]
          ports:
            - {name: metrics, containerPort: 8049}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/axis, readOnly: true}
            - {name: data, mountPath: /var/lib/axis}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: axis}}
        - {name: data, persistentVolumeClaim: {claimName: axis}}
        - {name: tmp, emptyDir: {}}
