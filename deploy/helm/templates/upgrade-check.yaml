{{- /*
A rolling update ignores the disruption budget, and stops its first pod even while another machine is
down. So `helm upgrade` of running machines first asks the whole cluster.
*/}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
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
          command: [tributary, status, --before-restart, --wait, {{ .Values.upgradeWaitSeconds }}s]
          {{- include "tributary.container" (list . "commands") | nindent 10 }}
      volumes:
        - {name: data, emptyDir: {}}
        - name: configuration
          projected:
            defaultMode: 288
            sources:
              - {{ include "tributary.frontEndSecret" . | indent 16 | trim }}
{{- end }}
