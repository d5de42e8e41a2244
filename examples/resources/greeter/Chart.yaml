apiVersion: v2
name: greeter
description: An example chart for "resources" in a zone file. It serves a greeting.
version: 0.1.0
kubeVersion: '>=1.33.0'
