{{- /* A gateway has a volume also with PostgreSQL, for the texts that wait while that is down. */}}
{{- $gateway := .Values.gateway }}
{{- if and $gateway.replicas (not .Values.newDataUntil) }}
{{- if and (gt (int $gateway.replicas) 1) (not $gateway.databaseSecret) }}
{{- fail "several gateways must share PostgreSQL: set gateway.databaseSecret" }}
{{- end }}
{{- $http := add .Values.firstPort 1108 }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-gateway
  labels: {{- include "tributary.labels" (list . "gateway") | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-gateway
  replicas: {{ $gateway.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "tributary.labels" (list . "gateway") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tributary.labels" (list . "gateway") | nindent 8 }}
    spec:
      {{- include "tributary.pod" . | nindent 6 }}
      {{- include "tributary.apart" (list . "gateway") | nindent 6 }}
      initContainers:
        - name: prepare
          command:
            - sh
            - -euc
            - |
              {{- include "tributary.copy" "/run/front-end" | nindent 14 }}
              if [ ! -e /etc/tributary/database.toml ]; then
                echo 'folder = "/var/lib/tributary/database"' > /etc/tributary/database.toml
              fi
              # The gateway and the commands keep these beside client.toml, and they must outlive the pod.
              for folder in api-keys webhooks; do
                mkdir -p /var/lib/tributary/$folder
                ln -sfn /var/lib/tributary/$folder /etc/tributary/$folder
              done
              cat > /etc/tributary/gateway.toml <<'END'
              client = "client.toml"
              topology = "topology.toml"
              api_keys = "api-keys"
              listen = "0.0.0.0:{{ $gateway.port }}"
              http = "0.0.0.0:{{ $http }}"
              https = { certificate = "/run/https/tls.crt", key = "/run/https/tls.key" }
              {{- $gateway.settings | nindent 14 }}
              END
              {{- include "tributary.hold" . | nindent 14 }}
          {{- include "tributary.container" (list . "commands") | nindent 10 }}
            - {name: front-end, mountPath: /run/front-end, readOnly: true}
            - {name: hold, mountPath: /run/hold, readOnly: true}
      containers:
        - name: gateway
          command: [tributary, run, gateway, --config, /etc/tributary/gateway.toml]
          ports:
            - {name: api, containerPort: {{ $gateway.port }}}
            - {name: gateway, containerPort: {{ $http }}}
          {{- include "tributary.probes" (list . "gateway") | nindent 10 }}
          # /readyz fails while any chain is silent, but the gateway still serves the others.
          readinessProbe:
            tcpSocket: {port: api}
            periodSeconds: 2
          # The Service still sends new connections for a moment after the pod's deletion.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          {{- include "tributary.container" (list . "gateway") | nindent 10 }}
            - {name: https, mountPath: /run/https, readOnly: true}
      volumes:
        - {name: configuration, emptyDir: {medium: Memory}}
        - {{ include "tributary.holdVolume" . }}
        - name: https
          secret:
            secretName: {{ required "a gateway needs gateway.tlsSecret" $gateway.tlsSecret }}
            defaultMode: 288
        - name: front-end
          projected:
            defaultMode: 288
            sources:
              - {{ include "tributary.frontEndSecret" . | indent 16 | trim }}
              {{- with $gateway.databaseSecret }}
              - secret: {name: {{ . }}}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "tributary.claim" $gateway.storage | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-gateway
  labels: {{- include "tributary.labels" (list . "gateway") | nindent 4 }}
spec:
  type: {{ $gateway.serviceType }}
  # Only the gateway that opened the session of an API key knows it.
  sessionAffinity: ClientIP
  selector: {{- include "tributary.labels" (list . "gateway") | nindent 4 }}
  ports:
    - {name: api, port: 443, targetPort: api}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-gateway
  labels: {{- include "tributary.labels" (list . "gateway") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "tributary.labels" (list . "gateway") | nindent 6 }}
{{- end }}
