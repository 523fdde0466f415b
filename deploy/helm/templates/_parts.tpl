{{/* The parts that several objects share. Most take a list: the root context, then their arguments. */}}

{{/* Arguments: the component. */}}
{{- define "tributary.labels" -}}
app.kubernetes.io/name: tributary
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* A machine's processes, with the distances of their ports from the first, as `deploy init` has them. */}}
{{- define "tributary.processes" -}}
- {role: shard-node, name: shard, quic: 0, http: 1000}
- {role: hf-aggregator, name: hf, quic: 1, http: 1001}
- {role: router, name: router, quic: 100, http: 1100}
- {role: relay, name: relay, http: 1200}
{{- end }}

{{- define "tributary.machineCount" }}{{ add (len .Values.machines) .Values.addedMachines }}{{ end }}
{{- define "tributary.machinesMax" }}16{{ end }}

{{- define "tributary.servicePorts" -}}
{{- range include "tributary.processes" . | fromYamlArray }}
{{- if hasKey . "quic" }}
- {name: {{ .name }}-quic, port: {{ add $.Values.firstPort .quic }}, protocol: UDP}
{{- end }}
- {name: {{ .name }}, port: {{ add $.Values.firstPort .http }}, protocol: TCP}
{{- end }}
{{- end }}

{{- define "tributary.pod" -}}
automountServiceAccountToken: false
# The variables of a Service named tributary would look like settings.
enableServiceLinks: false
terminationGracePeriodSeconds: {{ .Values.stopSeconds }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise every start would open the private files of the volume to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{/* Arguments: the component whose pods stay apart. */}}
{{- define "tributary.apart" -}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: {{ (first .).Values.spreadBy }}
        labelSelector:
          matchLabels: {{- include "tributary.labels" . | nindent 12 }}
{{- end }}

{{/* Arguments: the key in `resources`. Further mounts may follow it. */}}
{{- define "tributary.container" -}}
{{- $values := (first .).Values -}}
image: {{ $values.image | quote }}
resources: {{ index $values.resources (last .) | toJson }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
env:
  - {name: TRIBUTARY_CLUSTER, value: /etc/tributary}
  - {name: STATE_DIRECTORY, value: /var/lib/tributary}
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  {{- range $name, $value := merge (dict) $values.env (dict "TMPDIR" "/var/lib/tributary") }}
  - {name: {{ quote $name }}, value: {{ quote $value }}}
  {{- end }}
volumeMounts:
  - {name: configuration, mountPath: /etc/tributary}
  - {name: data, mountPath: /var/lib/tributary}
{{- end }}

{{/* Arguments: the port. A probe that gives up too soon would stop a node that is only busy. */}}
{{- define "tributary.probes" -}}
startupProbe:
  httpGet: {path: /healthz, port: {{ last . }}}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: {{ div (first .).Values.startSeconds 2 }}
livenessProbe:
  httpGet: {path: /healthz, port: {{ last . }}}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
{{- end }}

{{/* Arguments: the storage's values. */}}
{{- define "tributary.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Copies the Secret in this folder. A process refuses a key that its group can read, and root owns these. */}}
{{- define "tributary.copy" -}}
umask 077
cp {{ . }}/* /etc/tributary/
chmod 600 /etc/tributary/*.*
{{- end }}

{{/* Takes the place of `systemctl stop`: no process starts while the Secret RELEASE-hold names the pod. */}}
{{- define "tributary.hold" -}}
trap 'exit 1' TERM
[ ! -e "/run/hold/$POD" ] || echo "$POD is held until the Secret {{ .Release.Name }}-hold no longer names it"
while [ -e "/run/hold/$POD" ]; do sleep 1; done
{{- end }}

{{- define "tributary.holdVolume" -}}
{name: hold, secret: {secretName: {{ .Release.Name }}-hold, optional: true}}
{{- end }}

{{/* Copies the Secret in the shell's $files. `deploy join` wrote the data directory of another computer. */}}
{{- define "tributary.copyMachine" -}}
{{ include "tributary.copy" "$files" }}
for role in shard-node hf-aggregator; do
  sed -i "s|^data_dir = .*|data_dir = \"/var/lib/tributary/$role\"|" "/etc/tributary/$role.toml"
done
{{- end }}

{{/* The first machine's files for a front-end, without the keys of its processes. */}}
{{- define "tributary.frontEndSecret" -}}
secret:
  name: {{ .Release.Name }}-{{ first .Values.machines }}
  items:
    {{- range list "client.toml" "genesis.json" "topology.toml" "ca.pem" "front-end.pem" "front-end.key.pem" }}
    - {key: {{ . }}, path: {{ . }}}
    {{- end }}
{{- end }}
