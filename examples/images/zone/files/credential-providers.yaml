# The kubelet's registry credential providers, selected by image name. Add others (Artifactory, Harbor) to this list.
apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
  - name: ecr
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    matchImages: ['*.dkr.ecr.*.amazonaws.com', '*.dkr.ecr.*.amazonaws.com.cn', '*.dkr.ecr.*.amazonaws.eu']
    defaultCacheDuration: 6h
