# The network of "init --small", for the samples of a release.
network:
  nat: none
  egress: [{ cidr: 0.0.0.0/0 }]
