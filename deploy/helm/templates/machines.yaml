{{- /* A pod is one machine of `tributary deploy`: two nodes, a router and a relay at one address. */}}
{{- if not .Values.newDataUntil }}
{{- $count := include "tributary.machineCount" . | int }}
{{- $max := include "tributary.machinesMax" . | int }}
{{- if and .Values.addedMachines (gt $count $max) }}
{{- fail (printf "addedMachines allows at most %d machines in all" $max) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
  annotations:
    tributary/pod: {{ include "tributary.machinePod" . | sha256sum | quote }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ $count }}
  # No pod is ready before a quorum runs. Upgrades still replace one pod after the other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "tributary.labels" (list . "machine") | nindent 6 }}
  template: {{- include "tributary.machinePod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "tributary.claim" .Values.storage | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "tributary.labels" (list . "machine") | nindent 6 }}
{{- end }}

{{- /* It mounts the Secrets of all machines that may be added, so that adding one restarts no other. */}}
{{- define "tributary.machinePod" -}}
{{- $spare := untilStep (len .Values.machines) (include "tributary.machinesMax" . | int) 1 -}}
metadata:
  labels: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
  annotations:
    kubectl.kubernetes.io/default-container: router
spec:
  {{- include "tributary.pod" . | nindent 2 }}
  {{- with .Values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- include "tributary.apart" (list . "machine") | nindent 2 }}
  initContainers:
    # Only this container sees the Secrets of the other machines. It has a node's resources, for a restore.
    - name: prepare
      command:
        - sh
        - -euc
        - |
          files=/run/machines/${POD##*-}
          if [ ! -e "$files/shard-node.toml" ]; then
            echo "$POD lacks a machine's files: an added one needs the Secret {{ .Release.Name }}-machine-${POD##*-}" >&2
            exit 1
          fi
          {{- include "tributary.copyMachine" . | nindent 10 }}
          {{- include "tributary.hold" . | nindent 10 }}
          for role in shard-node hf-aggregator; do
            data=/var/lib/tributary/$role
            if [ ! -e "$data/log" ] && [ ! -e "$data/restoring" ]; then
              echo "$data has no data: the node starts as a replacement"
              tributary run $role --config /etc/tributary/$role.toml --create-data replacement
            fi
          done
      {{- include "tributary.container" (list . "shard-node") | nindent 6 }}
        - {name: hold, mountPath: /run/hold, readOnly: true}
        {{- range $position := until (add (len .Values.machines) (len $spare) | int) }}
        - {name: machine-{{ $position }}, mountPath: /run/machines/{{ $position }}, readOnly: true}
        {{- end }}
  containers:
    # At SIGTERM a node hands its leadership over and writes a checkpoint, so it needs no preStop.
    {{- range include "tributary.processes" . | fromYamlArray }}
    - name: {{ .role }}
      command: [tributary, run, {{ .role }}, --config, /etc/tributary/{{ .role }}.toml]
      ports:
        {{- if hasKey . "quic" }}
        - {name: {{ .name }}-quic, containerPort: {{ add $.Values.firstPort .quic }}, protocol: UDP}
        {{- end }}
        - {name: {{ .name }}, containerPort: {{ add $.Values.firstPort .http }}}
      {{- include "tributary.probes" (list $ .name) | nindent 6 }}
      readinessProbe:
        httpGet: {path: /readyz, port: {{ .name }}}
        periodSeconds: 2
        timeoutSeconds: 2
      {{- include "tributary.container" (list $ .role) | nindent 6 }}
    {{- end }}
  volumes:
    - {name: configuration, emptyDir: {medium: Memory}}
    - {{ include "tributary.holdVolume" . }}
    {{- range $position, $machine := .Values.machines }}
    - name: machine-{{ $position }}
      secret: {secretName: {{ $.Release.Name }}-{{ $machine }}, defaultMode: 288}
    {{- end }}
    {{- range $spare }}
    - name: machine-{{ . }}
      secret: {secretName: {{ $.Release.Name }}-machine-{{ . }}, defaultMode: 288, optional: true}
    {{- end }}
{{- end }}
