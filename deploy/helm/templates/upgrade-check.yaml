{{- /*
A rolling update ignores the disruption budget, and stops its first pod even while another machine is
down. So an upgrade that stops a machine first asks the whole cluster. One that only adds machines must
not ask: they are admitted already, and count as down.
*/}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $removed := sub (dig "spec" "replicas" 0 $running) (include "tributary.machineCount" .) }}
{{- if gt $removed 1 }}
{{- fail (printf "this would stop %d machines: check addedMachines, and remove one at a time" $removed) }}
{{- end }}
{{- $oldPod := dig "metadata" "annotations" "tributary/pod" "" $running }}
{{- if and $running (or (gt $removed 0) (ne $oldPod (include "tributary.machinePod" . | sha256sum))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-upgrade-check
  labels: {{- include "tributary.labels" (list . "upgrade-check") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "tributary.labels" (list . "upgrade-check") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "tributary.pod" . | nindent 6 }}
      containers:
        - name: status
          # The Secret knows no added machine, so the check counts only once `machines list` has stored them.
          command:
            - sh
            - -euc
            - |
              {{- include "tributary.copy" "/run/front-end" | nindent 14 }}
              check() { tributary status --before-restart --wait {{ .Values.upgradeWaitSeconds }}s; }
              tributary machines list || { check; tributary machines list; }
              check
          {{- include "tributary.container" (list . "commands") | nindent 10 }}
            - {name: front-end, mountPath: /run/front-end, readOnly: true}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: configuration, emptyDir: {medium: Memory}}
        - name: front-end
          projected:
            defaultMode: 288
            sources:
              - {{ include "tributary.frontEndSecret" . | indent 16 | trim }}
{{- end }}
