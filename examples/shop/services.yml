# Publishes the Deployment as shop.<domain>. Without that, "service apply shop.yaml" is enough.
shop:
  from: shop.yaml
  public_endpoints:
    - { name: shop, port: 8080, scheme: http }
