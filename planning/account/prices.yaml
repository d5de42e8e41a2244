# yaml-language-server: $schema=../../schema/prices.schema.json
# Prices for cost estimates: on-demand prices in US dollars, Linux, shared tenancy, without taxes and discounts.
# Volumes, hosted zones and keys are per month, and everything else is per hour. A missing price is never guessed.
# To use other prices, set "prices" in the context to a file in this format.
#
# The figures are from the data behind AWS's pricing pages (https://b0.p.awsstatic.com/pricing/2.0/meteredUnitMaps/):
#   instances, natGateway, publicAddress, kmsKey
#     as downloaded on 2025-11-04 by https://github.com/lamngockhuong/aws-price (508fb45, lib/data/pricing/)
#   volumes
#     as published on 2024-07-18, and copied in https://github.com/yeo/ec2.shop (74c9fd8ab, data/ebs/ebs.json)
# The other two are from 2026 quotations of these pages:
#   loadBalancer  https://aws.amazon.com/elasticloadbalancing/pricing/
#   hostedZone    https://aws.amazon.com/route53/pricing/ (a global service; cheaper after an account's first 25)
asOf: 2025-11-04

regions:
  af-south-1:
    instances:
      m6i.large: 0.127
      m6i.xlarge: 0.254
      m6i.12xlarge: 3.048
      t3.micro: 0.0136
      t3.small: 0.0271
      t3.medium: 0.0542
      t3.large: 0.1085
      t3.2xlarge: 0.4339
      t4g.small: 0.0217
      t4g.medium: 0.0434
    volumes:
      gp3:
        gib: 0.1047
        iops: [{ above: 3000, price: 0.0065 }]
        throughput: [{ above: 125, price: 0.0524 }]
    natGateway: 0.057
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-east-1:
    instances:
      m6i.large: 0.132
      m6i.xlarge: 0.264
      m6i.12xlarge: 3.168
      t3.micro: 0.0146
      t3.small: 0.0292
      t3.medium: 0.0584
      t3.large: 0.1168
      t3.2xlarge: 0.4672
      t4g.small: 0.0232
      t4g.medium: 0.0464
    volumes:
      gp3:
        gib: 0.1056
        iops: [{ above: 3000, price: 0.0066 }]
        throughput: [{ above: 125, price: 0.0528 }]
      io2:
        gib: 0.1518
        iops:
          - { above: 0, price: 0.0792 }
          - { above: 32000, price: 0.05544 }
          - { above: 64000, price: 0.038808 }
        throughput: []
    natGateway: 0.065
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-east-2:
    instances:
      m6i.large: 0.1116
      m6i.xlarge: 0.2232
      m6i.12xlarge: 2.6784
      t3.micro: 0.0122
      t3.small: 0.0245
      t3.medium: 0.049
      t3.large: 0.0979
      t3.2xlarge: 0.3917
      t4g.small: 0.0194
      t4g.medium: 0.0389
    natGateway: 0.0558
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-northeast-1:
    instances:
      m6i.large: 0.124
      m6i.xlarge: 0.248
      m6i.12xlarge: 2.976
      t3.micro: 0.0136
      t3.small: 0.0272
      t3.medium: 0.0544
      t3.large: 0.1088
      t3.2xlarge: 0.4352
      t4g.small: 0.0216
      t4g.medium: 0.0432
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
      io2:
        gib: 0.142
        iops:
          - { above: 0, price: 0.074 }
          - { above: 32000, price: 0.0518 }
          - { above: 64000, price: 0.03626 }
        throughput: []
    natGateway: 0.062
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-northeast-2:
    instances:
      m6i.large: 0.118
      m6i.xlarge: 0.236
      m6i.12xlarge: 2.832
      t3.micro: 0.013
      t3.small: 0.026
      t3.medium: 0.052
      t3.large: 0.104
      t3.2xlarge: 0.416
      t4g.small: 0.0208
      t4g.medium: 0.0416
    volumes:
      gp3:
        gib: 0.0912
        iops: [{ above: 3000, price: 0.0057 }]
        throughput: [{ above: 125, price: 0.0456 }]
      io2:
        gib: 0.1278
        iops:
          - { above: 0, price: 0.0666 }
          - { above: 32000, price: 0.04662 }
          - { above: 64000, price: 0.032634 }
        throughput: []
    natGateway: 0.059
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-northeast-3:
    instances:
      m6i.large: 0.124
      m6i.xlarge: 0.248
      m6i.12xlarge: 2.976
      t3.micro: 0.0136
      t3.small: 0.0272
      t3.medium: 0.0544
      t3.large: 0.1088
      t3.2xlarge: 0.4352
      t4g.small: 0.0218
      t4g.medium: 0.0435
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.062
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-south-1:
    instances:
      m6i.large: 0.101
      m6i.xlarge: 0.202
      m6i.12xlarge: 2.424
      t3.micro: 0.0112
      t3.small: 0.0224
      t3.medium: 0.0448
      t3.large: 0.0896
      t3.2xlarge: 0.3584
      t4g.small: 0.0112
      t4g.medium: 0.0224
    volumes:
      gp3:
        gib: 0.0912
        iops: [{ above: 3000, price: 0.0057 }]
        throughput: [{ above: 125, price: 0.0456 }]
      io2:
        gib: 0.131
        iops:
          - { above: 0, price: 0.068 }
          - { above: 32000, price: 0.0476 }
          - { above: 64000, price: 0.03332 }
        throughput: []
    natGateway: 0.056
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-south-2:
    instances:
      m6i.large: 0.101
      m6i.xlarge: 0.202
      m6i.12xlarge: 2.424
      t3.micro: 0.0112
      t3.small: 0.0224
      t3.medium: 0.0448
      t3.large: 0.0896
      t3.2xlarge: 0.3584
      t4g.small: 0.0112
      t4g.medium: 0.0224
    volumes:
      gp3:
        gib: 0.0912
        iops: [{ above: 3000, price: 0.0057 }]
        throughput: [{ above: 125, price: 0.0456 }]
    natGateway: 0.056
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-1:
    instances:
      m6i.large: 0.12
      m6i.xlarge: 0.24
      m6i.12xlarge: 2.88
      t3.micro: 0.0132
      t3.small: 0.0264
      t3.medium: 0.0528
      t3.large: 0.1056
      t3.2xlarge: 0.4224
      t4g.small: 0.0212
      t4g.medium: 0.0424
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
      io2:
        gib: 0.138
        iops:
          - { above: 0, price: 0.072 }
          - { above: 32000, price: 0.0504 }
          - { above: 64000, price: 0.03528 }
        throughput: []
    natGateway: 0.059
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-2:
    instances:
      m6i.large: 0.12
      m6i.xlarge: 0.24
      m6i.12xlarge: 2.88
      t3.micro: 0.0132
      t3.small: 0.0264
      t3.medium: 0.0528
      t3.large: 0.1056
      t3.2xlarge: 0.4224
      t4g.small: 0.0212
      t4g.medium: 0.0424
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
      io2:
        gib: 0.138
        iops:
          - { above: 0, price: 0.072 }
          - { above: 32000, price: 0.0504 }
          - { above: 64000, price: 0.03528 }
        throughput: []
    natGateway: 0.059
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-3:
    instances:
      m6i.large: 0.12
      m6i.xlarge: 0.24
      m6i.12xlarge: 2.88
      t3.micro: 0.0132
      t3.small: 0.0264
      t3.medium: 0.0528
      t3.large: 0.1056
      t3.2xlarge: 0.4224
      t4g.small: 0.0212
      t4g.medium: 0.0424
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.059
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-4:
    instances:
      t3.micro: 0.0132
      t3.small: 0.0264
      t3.medium: 0.0528
      t3.large: 0.1056
      t3.2xlarge: 0.4224
      t4g.small: 0.0212
      t4g.medium: 0.0424
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.059
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-5:
    instances:
      m6i.large: 0.102
      m6i.xlarge: 0.204
      m6i.12xlarge: 2.448
      t3.micro: 0.0119
      t3.small: 0.0238
      t3.medium: 0.0475
      t3.large: 0.095
      t3.2xlarge: 0.3802
      t4g.small: 0.0191
      t4g.medium: 0.0382
    natGateway: 0.05015
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-6:
    instances:
      m6i.large: 0.126
      m6i.xlarge: 0.252
      m6i.12xlarge: 3.024
      t3.micro: 0.0139
      t3.small: 0.0277
      t3.medium: 0.0554
      t3.large: 0.1109
      t3.2xlarge: 0.4435
      t4g.small: 0.0223
      t4g.medium: 0.0446
    natGateway: 0.06195
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-7:
    instances:
      m6i.large: 0.102
      m6i.xlarge: 0.204
      m6i.12xlarge: 2.448
      t3.micro: 0.0119
      t3.small: 0.0238
      t3.medium: 0.0475
      t3.large: 0.095
      t3.2xlarge: 0.3802
      t4g.small: 0.0191
      t4g.medium: 0.0382
    natGateway: 0.05015
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ca-central-1:
    instances:
      m6i.large: 0.107
      m6i.xlarge: 0.214
      m6i.12xlarge: 2.568
      t3.micro: 0.0116
      t3.small: 0.0232
      t3.medium: 0.0464
      t3.large: 0.0928
      t3.2xlarge: 0.3712
      t4g.small: 0.0184
      t4g.medium: 0.0368
    volumes:
      gp3:
        gib: 0.088
        iops: [{ above: 3000, price: 0.0055 }]
        throughput: [{ above: 125, price: 0.044 }]
      io2:
        gib: 0.138
        iops:
          - { above: 0, price: 0.072 }
          - { above: 32000, price: 0.0504 }
          - { above: 64000, price: 0.03528 }
        throughput: []
    natGateway: 0.05
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ca-west-1:
    instances:
      m6i.large: 0.107
      m6i.xlarge: 0.214
      m6i.12xlarge: 2.568
      t3.micro: 0.0116
      t3.small: 0.0232
      t3.medium: 0.0464
      t3.large: 0.0928
      t3.2xlarge: 0.3712
      t4g.small: 0.0184
      t4g.medium: 0.0368
    volumes:
      gp3:
        gib: 0.088
        iops: [{ above: 3000, price: 0.0055 }]
        throughput: [{ above: 125, price: 0.044 }]
    natGateway: 0.05
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-central-1:
    instances:
      m6i.large: 0.115
      m6i.xlarge: 0.23
      m6i.12xlarge: 2.76
      t3.micro: 0.012
      t3.small: 0.024
      t3.medium: 0.048
      t3.large: 0.096
      t3.2xlarge: 0.384
      t4g.small: 0.0192
      t4g.medium: 0.0384
    volumes:
      gp3:
        gib: 0.0952
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.0476 }]
      io2:
        gib: 0.149
        iops:
          - { above: 0, price: 0.078 }
          - { above: 32000, price: 0.0546 }
          - { above: 64000, price: 0.03822 }
        throughput: []
    natGateway: 0.052
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-central-2:
    instances:
      m6i.large: 0.1265
      m6i.xlarge: 0.253
      m6i.12xlarge: 3.036
      t3.micro: 0.0132
      t3.small: 0.0264
      t3.medium: 0.0528
      t3.large: 0.1056
      t3.2xlarge: 0.4224
      t4g.small: 0.0211
      t4g.medium: 0.0422
    volumes:
      gp3:
        gib: 0.1142
        iops: [{ above: 3000, price: 0.007 }]
        throughput: [{ above: 125, price: 0.05712002 }]
    natGateway: 0.0572
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-north-1:
    instances:
      m6i.large: 0.102
      m6i.xlarge: 0.204
      m6i.12xlarge: 2.448
      t3.micro: 0.0108
      t3.small: 0.0216
      t3.medium: 0.0432
      t3.large: 0.0864
      t3.2xlarge: 0.3456
      t4g.small: 0.0172
      t4g.medium: 0.0344
    volumes:
      gp3:
        gib: 0.0836
        iops: [{ above: 3000, price: 0.0052 }]
        throughput: [{ above: 125, price: 0.0418 }]
      io2:
        gib: 0.1311
        iops:
          - { above: 0, price: 0.0684 }
          - { above: 32000, price: 0.04788 }
          - { above: 64000, price: 0.033516 }
        throughput: []
    natGateway: 0.046
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-south-1:
    instances:
      m6i.large: 0.112
      m6i.xlarge: 0.224
      m6i.12xlarge: 2.688
      t3.micro: 0.012
      t3.small: 0.024
      t3.medium: 0.0479
      t3.large: 0.0958
      t3.2xlarge: 0.3834
      t4g.small: 0.0192
      t4g.medium: 0.0384
    volumes:
      gp3:
        gib: 0.0924
        iops: [{ above: 3000, price: 0.0058 }]
        throughput: [{ above: 125, price: 0.0462 }]
    natGateway: 0.05
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-south-2:
    instances:
      t3.micro: 0.0114
      t3.small: 0.0228
      t3.medium: 0.0456
      t3.large: 0.0912
      t3.2xlarge: 0.3648
      t4g.small: 0.0184
      t4g.medium: 0.0368
    volumes:
      gp3:
        gib: 0.088
        iops: [{ above: 3000, price: 0.0055 }]
        throughput: [{ above: 125, price: 0.044 }]
    natGateway: 0.048
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-west-1:
    instances:
      m6i.large: 0.107
      m6i.xlarge: 0.214
      m6i.12xlarge: 2.568
      t3.micro: 0.0114
      t3.small: 0.0228
      t3.medium: 0.0456
      t3.large: 0.0912
      t3.2xlarge: 0.3648
      t4g.small: 0.0184
      t4g.medium: 0.0368
    volumes:
      gp3:
        gib: 0.088
        iops: [{ above: 3000, price: 0.0055 }]
        throughput: [{ above: 125, price: 0.044 }]
      io2:
        gib: 0.138
        iops:
          - { above: 0, price: 0.072 }
          - { above: 32000, price: 0.0504 }
          - { above: 64000, price: 0.03528 }
        throughput: []
    natGateway: 0.048
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-west-2:
    instances:
      m6i.large: 0.111
      m6i.xlarge: 0.222
      m6i.12xlarge: 2.664
      t3.micro: 0.0118
      t3.small: 0.0236
      t3.medium: 0.0472
      t3.large: 0.0944
      t3.2xlarge: 0.3776
      t4g.small: 0.0188
      t4g.medium: 0.0376
    volumes:
      gp3:
        gib: 0.0928
        iops: [{ above: 3000, price: 0.0058 }]
        throughput: [{ above: 125, price: 0.0464 }]
      io2:
        gib: 0.145
        iops:
          - { above: 0, price: 0.076 }
          - { above: 32000, price: 0.0532 }
          - { above: 64000, price: 0.03724 }
        throughput: []
    natGateway: 0.05
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  eu-west-3:
    instances:
      m6i.large: 0.112
      m6i.xlarge: 0.224
      m6i.12xlarge: 2.688
      t3.micro: 0.0118
      t3.small: 0.0236
      t3.medium: 0.0472
      t3.large: 0.0944
      t3.2xlarge: 0.3776
      t4g.small: 0.0188
      t4g.medium: 0.0376
    volumes:
      gp3:
        gib: 0.0928
        iops: [{ above: 3000, price: 0.0058 }]
        throughput: [{ above: 125, price: 0.0464 }]
    natGateway: 0.05
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  il-central-1:
    instances:
      m6i.large: 0.11235
      m6i.xlarge: 0.2247
      m6i.12xlarge: 2.6964
      t3.micro: 0.012
      t3.small: 0.024
      t3.medium: 0.0479
      t3.large: 0.0958
      t3.2xlarge: 0.3834
      t4g.small: 0.0193
      t4g.medium: 0.0386
    volumes:
      gp3:
        gib: 0.1056
        iops: [{ above: 3000, price: 0.0066 }]
        throughput: [{ above: 125, price: 0.0528 }]
    natGateway: 0.0504
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  me-central-1:
    instances:
      m6i.large: 0.1177
      m6i.xlarge: 0.2354
      m6i.12xlarge: 2.8248
      t3.micro: 0.0125
      t3.small: 0.0251
      t3.medium: 0.0502
      t3.large: 0.1003
      t3.2xlarge: 0.4013
      t4g.small: 0.0204
      t4g.medium: 0.0408
    volumes:
      gp3:
        gib: 0.0968
        iops: [{ above: 3000, price: 0.0061 }]
        throughput: [{ above: 125, price: 0.0484 }]
    natGateway: 0.0528
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  me-south-1:
    instances:
      m6i.large: 0.132
      m6i.xlarge: 0.264
      m6i.12xlarge: 3.168
      t3.micro: 0.0125
      t3.small: 0.0251
      t3.medium: 0.0502
      t3.large: 0.1003
      t3.2xlarge: 0.4013
      t4g.small: 0.0201
      t4g.medium: 0.0402
    volumes:
      gp3:
        gib: 0.0968
        iops: [{ above: 3000, price: 0.0061 }]
        throughput: [{ above: 125, price: 0.0484 }]
      io2:
        gib: 0.1518
        iops:
          - { above: 0, price: 0.0792 }
          - { above: 32000, price: 0.05544 }
          - { above: 64000, price: 0.038808 }
        throughput: []
    natGateway: 0.0528
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  mx-central-1:
    instances:
      m6i.large: 0.1008
      m6i.xlarge: 0.2016
      m6i.12xlarge: 2.4192
      t3.micro: 0.0109
      t3.small: 0.0218
      t3.medium: 0.0437
      t3.large: 0.0874
      t3.2xlarge: 0.3494
      t4g.small: 0.0176
      t4g.medium: 0.0353
    natGateway: 0.04725
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  sa-east-1:
    instances:
      m6i.large: 0.153
      m6i.xlarge: 0.306
      m6i.12xlarge: 3.672
      t3.micro: 0.0168
      t3.small: 0.0336
      t3.medium: 0.0672
      t3.large: 0.1344
      t3.2xlarge: 0.5376
      t4g.small: 0.0268
      t4g.medium: 0.0536
    volumes:
      gp3:
        gib: 0.152
        iops: [{ above: 3000, price: 0.0095 }]
        throughput: [{ above: 125, price: 0.076 }]
    natGateway: 0.093
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  us-east-1:
    instances:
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
    volumes:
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
    natGateway: 0.045
    loadBalancer: 0.0225
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  us-east-2:
    instances:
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
    volumes:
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
    natGateway: 0.045
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  us-gov-east-1:
    instances:
      m6i.large: 0.121
      m6i.xlarge: 0.242
      m6i.12xlarge: 2.904
      t3.micro: 0.0122
      t3.small: 0.0244
      t3.medium: 0.0488
      t3.large: 0.0976
      t3.2xlarge: 0.3904
      t4g.small: 0.0196
      t4g.medium: 0.0392
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.054
    publicAddress: 0.005
    kmsKey: 1
  us-gov-west-1:
    instances:
      m6i.large: 0.121
      m6i.xlarge: 0.242
      m6i.12xlarge: 2.904
      t3.micro: 0.0122
      t3.small: 0.0244
      t3.medium: 0.0488
      t3.large: 0.0976
      t3.2xlarge: 0.3904
      t4g.small: 0.0196
      t4g.medium: 0.0392
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.054
    publicAddress: 0.005
    kmsKey: 1
  us-west-1:
    instances:
      m6i.large: 0.112
      m6i.xlarge: 0.224
      m6i.12xlarge: 2.688
      t3.micro: 0.0124
      t3.small: 0.0248
      t3.medium: 0.0496
      t3.large: 0.0992
      t3.2xlarge: 0.3968
      t4g.small: 0.02
      t4g.medium: 0.04
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
      io2:
        gib: 0.138
        iops:
          - { above: 0, price: 0.072 }
          - { above: 32000, price: 0.0504 }
          - { above: 64000, price: 0.03528 }
        throughput: []
    natGateway: 0.048
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  us-west-2:
    instances:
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
    volumes:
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
    natGateway: 0.045
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
