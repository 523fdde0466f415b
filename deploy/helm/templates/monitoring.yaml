{{- /* The rules expect these names of jobs, and an instance that stays when a pod's address changes. */}}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: tributary
      app.kubernetes.io/instance: {{ quote .Release.Name }}
  podMetricsEndpoints:
    {{- range include "tributary.processes" . | fromYamlArray }}
    - port: {{ .name }}
      interval: 10s
      relabelings:
        - {targetLabel: job, replacement: tributary}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name], replacement: "${1}-{{ .name }}"}
    {{- end }}
    - port: history
      interval: 10s
      relabelings:
        - {targetLabel: job, replacement: tributary-history}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    - port: gateway
      interval: 10s
      relabelings:
        - {targetLabel: job, replacement: tributary-gateway}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        - {targetLabel: gateway_of, replacement: {{ first .Values.machines | quote }}}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
{{- /* The chart's alerts.yml is a link to that of deploy/monitoring. */}}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
