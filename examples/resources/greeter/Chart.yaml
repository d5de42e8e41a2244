apiVersion: v2
name: greeter
description: A page that greets, as a chart that a zone begins with.
version: 0.1.0
kubeVersion: '>=1.33.0'
