# yaml-language-server: $schema=../schema/prices.schema.json
# Prices for the cost estimates in plans: on-demand prices in US dollars, Linux, shared tenancy, without taxes and discounts.
# To use other prices, set "prices" in the context to a file in this format.
#
# Instance prices are from AWS's price list of the date below, as copied in https://github.com/aws/karpenter-provider-aws
# (pkg/providers/pricing/zz_generated.pricing_aws.go). The other prices are from 2026 quotations of these AWS pages,
# except for additional IOPS and throughput, whose quotations are undated:
#   https://aws.amazon.com/ec2/pricing/on-demand/
#   https://aws.amazon.com/ebs/pricing/
#   https://aws.amazon.com/vpc/pricing/
#   https://aws.amazon.com/elasticloadbalancing/pricing/
#   https://aws.amazon.com/route53/pricing/
asOf: 2026-01-19

regions:
  us-east-1:
    instances: # per hour
      m6i.large: 0.096
      m6i.xlarge: 0.192
      m6i.12xlarge: 2.304
      t3.micro: 0.0104
      t3.small: 0.0208
      t3.medium: 0.0416
      t3.large: 0.0832
      t3.2xlarge: 0.3328
      t4g.small: 0.0168
      t4g.medium: 0.0336
    volumes: # per month
      gp3:
        gib: 0.08
        iops: [{ above: 3000, price: 0.005 }]
        throughput: [{ above: 125, price: 0.04 }]
      io2:
        gib: 0.125
        iops:
          - { above: 0, price: 0.065 }
          - { above: 32000, price: 0.0455 }
          - { above: 64000, price: 0.03185 }
        throughput: []
    natGateway: 0.045 # per hour
    loadBalancer: 0.0225 # per hour
    publicAddress: 0.005 # per hour
    hostedZone: 0.5 # per month; cheaper after an account's first 25
