{{- /*
The only place that creates new data. Values that render it render no pod of a node, so the values of a
running cluster cannot contain it, whichever tool applies them.
*/}}
{{- if .Values.newDataUntil }}
{{- if .Release.IsUpgrade }}
{{- fail "newDataUntil is for the first installation only: upgrade with --reset-values and your file of values" }}
{{- end }}
{{- if .Values.addedMachines }}
{{- fail "a cluster with addedMachines is not new: install without newDataUntil" }}
{{- end }}
{{- range $position, $machine := .Values.machines }}
{{- $claim := printf "data-%s-%d" $.Release.Name $position }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- fail (printf "the volume %s exists, so this is not the first installation: install without newDataUntil" $claim) }}
{{- end }}
---
# The StatefulSet finds this claim by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{- include "tributary.labels" (list $ "machine") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "tributary.claim" $.Values.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-new-data-{{ $position }}
  labels: {{- include "tributary.labels" (list $ "new-data") | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "tributary.labels" (list $ "new-data") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "tributary.pod" $ | nindent 6 }}
      {{- include "tributary.apart" (list $ "new-data") | nindent 6 }}
      containers:
        - name: new-data
          command:
            - sh
            - -euc
            - |
              left=$(({{ int64 $.Values.newDataUntil }} - $(date +%s)))
              if [ "$left" -lt 0 ] || [ "$left" -gt 86400 ]; then
                echo "newDataUntil has passed, or is more than a day ahead: no data were created" >&2
                exit 1
              fi
              files=/run/machine
              {{- include "tributary.copyMachine" $ | nindent 14 }}
              for role in shard-node hf-aggregator; do
                tributary run $role --config /etc/tributary/$role.toml --create-data new
              done
          {{- include "tributary.container" (list $ "commands") | nindent 10 }}
            - {name: machine, mountPath: /run/machine, readOnly: true}
      volumes:
        - {name: configuration, emptyDir: {medium: Memory}}
        - {name: data, persistentVolumeClaim: {claimName: {{ $claim }}}}
        - name: machine
          secret: {secretName: {{ $.Release.Name }}-{{ $machine }}, defaultMode: 288}
{{- end }}
{{- end }}
