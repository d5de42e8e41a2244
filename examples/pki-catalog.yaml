# A certificate catalog in Promenade's format. Try it with "zonewright pki issue" or "zonewright pki convert".
schema: promenade/PKICatalog/v1
metadata: { schema: metadata/Document/v1, name: shop }
data:
  certificate_authorities:
    kubernetes:
      certificates:
        - { document_name: kubelet-a, common_name: 'system:node:a', hosts: [a], groups: ['system:nodes'] }
    shop:
      certificates:
        - document_name: orders
          common_name: orders
          hosts: [localhost, checkout, 192.0.2.7]
          kubernetes_service_names: [orders.shop.svc.cluster.local]
        - { document_name: auditor, common_name: auditor, groups: [readers] }
  keypairs: [{ name: service-account }, { name: receipts }]
