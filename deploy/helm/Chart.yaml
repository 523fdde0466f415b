apiVersion: v2
name: tributary
description: The machines of one institution in a Tributary cluster. KUBERNETES.md is the guide.
type: application
version: 0.4.0
kubeVersion: ">=1.28.0-0"
