{{- /* A node becomes ready only after its peers have reached it, so addresses are published before. */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tributary.labels" (list . "machine") | nindent 4 }}
  ports: {{- include "tributary.servicePorts" . | trim | nindent 4 }}
{{- if .Values.external.enabled }}
{{- if not .Values.external.sourceRanges }}
{{- fail "external.sourceRanges must list the networks of the other machines" }}
{{- end }}
{{- range $position := include "tributary.machineCount" . | int | until }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-external-{{ $position }}
  labels: {{- include "tributary.labels" (list $ "machine") | nindent 4 }}
  annotations: {{ toJson $.Values.external.annotations }}
spec:
  type: LoadBalancer
  {{- with $.Values.external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  loadBalancerSourceRanges: {{ toJson $.Values.external.sourceRanges }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $position }}
  ports: {{- include "tributary.servicePorts" $ | trim | nindent 4 }}
{{- end }}
{{- end }}
