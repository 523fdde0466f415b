{{- /* A pod is one machine of `tributary deploy`: two nodes, a router and a relay at one address. */}}
{{- if not .Values.newDataUntil }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ len .Values.machines }}
  # No pod is ready before a quorum runs. Upgrades still replace one pod after the other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "tributary.labels" (list . "machine") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tributary.labels" (list . "machine") | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: router
    spec:
      {{- include "tributary.pod" . | nindent 6 }}
      {{- include "tributary.apart" (list . "machine") | nindent 6 }}
      initContainers:
        # Only this container sees the Secrets of the other machines.
        - name: prepare
          command:
            - sh
            - -euc
            - |
              files=/run/machines/${POD##*-}
              {{- include "tributary.copyMachine" . | nindent 14 }}
              for role in shard-node hf-aggregator; do
                data=/var/lib/tributary/$role
                if [ ! -e "$data/log" ] && [ ! -e "$data/restoring" ]; then
                  echo "$data has no data: the node starts as a replacement"
                  tributary run $role --config /etc/tributary/$role.toml --create-data replacement
                fi
              done
          {{- include "tributary.container" (list . "commands") | nindent 10 }}
            {{- range $position, $_ := .Values.machines }}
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
          {{- include "tributary.probes" (list $ .name) | nindent 10 }}
          readinessProbe:
            httpGet: {path: /readyz, port: {{ .name }}}
            periodSeconds: 2
            timeoutSeconds: 2
          {{- include "tributary.container" (list $ .role) | nindent 10 }}
        {{- end }}
      volumes:
        - {name: configuration, emptyDir: {medium: Memory}}
        {{- range $position, $machine := .Values.machines }}
        - name: machine-{{ $position }}
          secret: {secretName: {{ $.Release.Name }}-{{ $machine }}, defaultMode: 288}
        {{- end }}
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
