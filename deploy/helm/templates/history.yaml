{{- /*
The continuous backup and the observer. Neither has a readiness probe: a first run can take hours, and
would hold up `helm upgrade --wait`. `tributary status` and the alerts watch them.
*/}}
{{- $backup := .Values.backup }}
{{- if and $backup.secret (eq (empty $backup.bucket) (empty $backup.claim)) }}
{{- fail "a backup needs either backup.bucket or backup.claim" }}
{{- end }}
{{- range $role, $distance := dict "backup" 1400 "observer" 1300 }}
{{- $values := index $.Values $role }}
{{- $http := add $.Values.firstPort $distance }}
{{- if and $values.secret (not $.Values.newDataUntil) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- include "tributary.labels" (list $ $role) | nindent 4 }}
spec:
  serviceName: {{ $.Release.Name }}-{{ $role }}
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "tributary.labels" (list $ $role) | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tributary.labels" (list $ $role) | nindent 8 }}
    spec:
      {{- include "tributary.pod" $ | nindent 6 }}
      {{- with $.Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      initContainers:
        - name: prepare
          command:
            - sh
            - -euc
            - |
              {{- include "tributary.copy" (print "/run/" $role) | nindent 14 }}
              {{- if eq $role "observer" }}
              sed -i -e 's|^data_dir = .*|data_dir = "/var/lib/tributary/observer"|' \
                -e 's|^warehouse = .*|warehouse = "/var/lib/tributary/warehouse"|' /etc/tributary/observer.toml
              {{- end }}
              {{- include "tributary.hold" $ | nindent 14 }}
          {{- include "tributary.historyContainer" (list $ $role) | nindent 10 }}
            - {name: hold, mountPath: /run/hold, readOnly: true}
      containers:
        - name: {{ $role }}
          {{- if eq $role "backup" }}
          {{- $create := list "tributary" "backup" "create" (default "/srv/backup" $backup.bucket) "--follow" }}
          {{- $options := list "--key-file" "/etc/tributary/backup.key" "--http" (print "0.0.0.0:" $http) }}
          command: {{ concat $create $options $backup.options | toJson }}
          {{- else }}
          command: [tributary, run, observer, --config, /etc/tributary/observer.toml]
          {{- end }}
          ports:
            - {name: history, containerPort: {{ $http }}}
          {{- include "tributary.probes" (list $ "history") | nindent 10 }}
          {{- include "tributary.historyContainer" (list $ $role) | nindent 10 }}
      volumes:
        - {name: configuration, emptyDir: {medium: Memory}}
        - {{ include "tributary.holdVolume" $ }}
        - {name: secret, secret: {secretName: {{ quote $values.secret }}, defaultMode: 288}}
        {{- with $values.claim }}
        - {name: store, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "tributary.claim" $values.storage | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- include "tributary.labels" (list $ $role) | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tributary.labels" (list $ $role) | nindent 4 }}
  ports:
    - {name: history, port: {{ $http }}, protocol: TCP}
    {{- if eq $role "observer" }}
    - {name: quic, port: {{ add $.Values.firstPort 300 }}, protocol: UDP}
    {{- end }}
{{- end }}
{{- end }}

{{- /* Arguments: the role. A bucket's credentials are read from the mounted Secret, which follows a rotation. */}}
{{- define "tributary.historyContainer" -}}
{{ include "tributary.container" . }}
  - {name: secret, mountPath: /run/{{ last . }}, readOnly: true}
  {{- if (index (first .).Values (last .)).claim }}
  - {name: store, mountPath: /srv/backup}
  {{- end }}
{{- end }}
