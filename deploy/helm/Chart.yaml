apiVersion: v2
name: tributary
description: The machines of one institution in a Tributary cluster. See docs/operate/kubernetes.md.
type: application
version: 0.4.0
kubeVersion: ">=1.28.0-0"
