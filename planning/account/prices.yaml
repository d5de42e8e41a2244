# yaml-language-server: $schema=../../schema/prices.schema.json
# Prices for cost estimates: on-demand prices in US dollars, Linux, shared tenancy, without taxes and discounts.
# Volumes, hosted zones and keys are per month, and everything else is per hour. A missing price is never guessed.
# "families" has the price of the size xlarge. Each size whose price is not within 1% of its share of that is under "instances".
# To use other prices, set "prices" in the context to a file in this format.
#
# The figures are from the data behind AWS's pricing pages (https://b0.p.awsstatic.com/pricing/2.0/meteredUnitMaps/):
#   families, instances, natGateway, publicAddress, kmsKey
#     as downloaded on 2025-11-04 by https://github.com/lamngockhuong/aws-price (508fb45, lib/data/pricing/)
#   volumes
#     as published on 2024-07-18, and copied in https://github.com/yeo/ec2.shop (74c9fd8ab, data/ebs/ebs.json)
# The other two are from 2026 quotations of these pages:
#   loadBalancer  https://aws.amazon.com/elasticloadbalancing/pricing/
#   hostedZone    https://aws.amazon.com/route53/pricing/ (a global service; cheaper after an account's first 25)
asOf: 2025-11-04

regions:
  af-south-1:
    families:
      c5: 0.228
      c5a: 0.206
      c6g: 0.1824
      c6i: 0.228
      c7g: 0.1938
      m5: 0.254
      m6g: 0.2032
      m6i: 0.254
      m7g: 0.2159
      r5: 0.336
      r6g: 0.2688
      r6i: 0.336
      r7g: 0.2856
      i3: 0.41
      i4i: 0.451
      t3: 0.217
      t4g: 0.1734
    instances:
      t3.micro: 0.0136
      t3.small: 0.0271
      t3.medium: 0.0542
      t3.2xlarge: 0.4339
      t4g.small: 0.0217
      t4g.medium: 0.0434
      g4dn.xlarge: 0.698
      g4dn.2xlarge: 0.998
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
    families:
      c5: 0.216
      c5a: 0.194
      c6a: 0.1944
      c6g: 0.172
      c6i: 0.216
      c7g: 0.182
      c7i: 0.2268
      c8g: 0.2002
      m5: 0.264
      m6g: 0.212
      m6i: 0.264
      m7g: 0.2244
      m7i: 0.2772
      m8g: 0.24684
      r5: 0.334
      r6g: 0.268
      r6i: 0.334
      r7g: 0.284
      r8g: 0.3124
      i3: 0.412
      i4i: 0.453
      t3: 0.2336
      t4g: 0.1856
    instances:
      g4dn.xlarge: 0.81
      g4dn.2xlarge: 1.158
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
    families:
      c6g: 0.1541
      c6i: 0.1926
      c6id: 0.23058
      c7g: 0.1637
      c7i: 0.20224
      m6g: 0.1782
      m6i: 0.2232
      m6id: 0.27594
      m7g: 0.1897
      m7i: 0.23436
      r6g: 0.2189
      r6i: 0.2736
      r6id: 0.32886
      r7g: 0.2326
      r7i: 0.28728
      i4i: 0.362
      t3: 0.1958
      t4g: 0.1555
    instances:
      t3.micro: 0.0122
      t3.small: 0.0245
      t3.medium: 0.049
      t3.2xlarge: 0.3917
      t4g.small: 0.0194
      t4g.medium: 0.0389
    natGateway: 0.0558
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-northeast-1:
    families:
      c5: 0.214
      c5a: 0.192
      c6a: 0.1926
      c6g: 0.1712
      c6i: 0.214
      c6id: 0.2562
      c7a: 0.2584
      c7g: 0.1819
      c7i: 0.2247
      c8g: 0.20012
      m5: 0.248
      m5a: 0.224
      m6a: 0.2232
      m6g: 0.198
      m6i: 0.248
      m6id: 0.3066
      m7a: 0.29946
      m7g: 0.2108
      m7i: 0.2604
      m8g: 0.23188
      r5: 0.304
      r5a: 0.274
      r6a: 0.2736
      r6g: 0.2432
      r6i: 0.304
      r6id: 0.3654
      r7a: 0.36708
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.366
      i4i: 0.403
      t3: 0.2176
      t3a: 0.1958
      t4g: 0.1728
    instances:
      g4dn.xlarge: 0.71
      g4dn.2xlarge: 1.015
      g5.xlarge: 1.459
      g5.2xlarge: 1.75776
      g6.xlarge: 1.1672
      g6.2xlarge: 1.41781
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
    families:
      c5: 0.192
      c5a: 0.172
      c6g: 0.154
      c6i: 0.192
      c6id: 0.231
      c7g: 0.1632
      c7i: 0.2016
      c8g: 0.17952
      m5: 0.236
      m5a: 0.212
      m6g: 0.188
      m6i: 0.236
      m6id: 0.2919
      m7g: 0.2006
      m7i: 0.2478
      m8g: 0.22068
      r5: 0.304
      r5a: 0.272
      r6g: 0.244
      r6i: 0.304
      r6id: 0.3634
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.366
      i4i: 0.403
      t3: 0.208
      t3a: 0.1872
      t4g: 0.1664
    instances:
      g4dn.xlarge: 0.647
      g4dn.2xlarge: 0.925
      g5.xlarge: 1.237
      g5.2xlarge: 1.4903
      g6.xlarge: 0.9896
      g6.2xlarge: 1.20208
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
    families:
      c5: 0.214
      c6g: 0.172
      c6i: 0.214
      c7g: 0.1819
      c7i: 0.2247
      c8g: 0.20008
      m5: 0.248
      m6g: 0.1984
      m6i: 0.248
      m7g: 0.2108
      m7i: 0.2604
      m8g: 0.23188
      r5: 0.304
      r6g: 0.2432
      r6i: 0.304
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.366
      i4i: 0.403
      t3: 0.2176
      t4g: 0.1741
    instances:
      t4g.small: 0.0218
      t4g.medium: 0.0435
      g4dn.xlarge: 0.71
      g4dn.2xlarge: 1.015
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
    families:
      c5: 0.17
      c5a: 0.094
      c6a: 0.0935
      c6g: 0.0852
      c6i: 0.17
      c7g: 0.0982
      c7i: 0.1785
      c8g: 0.10796
      m5: 0.202
      m5a: 0.111
      m6a: 0.1111
      m6g: 0.1012
      m6i: 0.202
      m6id: 0.2562
      m7g: 0.1166
      m7i: 0.2121
      m8g: 0.12832
      r5: 0.26
      r5a: 0.143
      r6a: 0.143
      r6g: 0.13
      r6i: 0.26
      r6id: 0.3172
      r7g: 0.1502
      r7i: 0.273
      r8g: 0.16516
      i3: 0.354
      i4i: 0.389
      t3: 0.1792
      t3a: 0.0986
      t4g: 0.0896
    instances:
      g4dn.xlarge: 0.579
      g4dn.2xlarge: 0.828
      g5.xlarge: 1.208
      g5.2xlarge: 1.45536
      g6.xlarge: 0.9664
      g6.2xlarge: 1.1739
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
    families:
      c5: 0.17
      c6a: 0.0935
      c6g: 0.0852
      c6i: 0.17
      c7g: 0.0982
      c8g: 0.10796
      m5: 0.202
      m6a: 0.1111
      m6g: 0.1012
      m6i: 0.202
      m7g: 0.1166
      m8g: 0.12832
      r5: 0.26
      r6a: 0.143
      r6g: 0.13
      r6i: 0.26
      r7g: 0.1502
      r7i: 0.273
      i3: 0.354
      i4i: 0.389
      t3: 0.1792
      t4g: 0.0896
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
    families:
      c5: 0.196
      c5a: 0.176
      c6a: 0.1764
      c6g: 0.1568
      c6i: 0.196
      c6id: 0.2352
      c7g: 0.1666
      c7i: 0.2058
      c8g: 0.18328
      m5: 0.24
      m5a: 0.216
      m6a: 0.216
      m6g: 0.192
      m6i: 0.24
      m6id: 0.2961
      m7g: 0.204
      m7i: 0.252
      m8g: 0.2244
      r5: 0.304
      r5a: 0.272
      r6a: 0.2736
      r6g: 0.2432
      r6i: 0.304
      r6id: 0.3654
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.374
      i4i: 0.411
      t3: 0.2112
      t3a: 0.1888
      t4g: 0.1696
    instances:
      g4dn.xlarge: 0.736
      g4dn.2xlarge: 1.052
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
    families:
      c5: 0.222
      c5a: 0.2
      c6a: 0.1998
      c6g: 0.1776
      c6i: 0.222
      c6id: 0.2646
      c7g: 0.1887
      c7i: 0.2331
      c8g: 0.2076
      m5: 0.24
      m5a: 0.216
      m6a: 0.216
      m6g: 0.192
      m6i: 0.24
      m6id: 0.2982
      m7a: 0.2898
      m7g: 0.204
      m7i: 0.252
      m8g: 0.2244
      r5: 0.302
      r5a: 0.272
      r6a: 0.2718
      r6g: 0.2416
      r6i: 0.302
      r6id: 0.348
      r7g: 0.2567
      r7i: 0.3171
      r8g: 0.2824
      i3: 0.374
      i4i: 0.411
      t3: 0.2112
      t3a: 0.1901
      t4g: 0.1696
    instances:
      g4dn.xlarge: 0.684
      g4dn.2xlarge: 0.978
      g5.xlarge: 1.308
      g5.2xlarge: 1.57584
      g6.xlarge: 1.0464
      g6.2xlarge: 1.27107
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
    families:
      c5: 0.196
      c6g: 0.1568
      c7g: 0.1666
      c7i: 0.2058
      c8g: 0.18326
      m5: 0.24
      m6g: 0.192
      m6i: 0.24
      m7g: 0.204
      m7i: 0.252
      r5: 0.304
      r6g: 0.2432
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.374
      i4i: 0.411
      t3: 0.2112
      t4g: 0.1696
    instances:
      g5.xlarge: 1.408
      g5.2xlarge: 1.69632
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
    families:
      c5: 0.222
      c6g: 0.1776
      c8g: 0.20756
      m5: 0.24
      m6g: 0.192
      m7g: 0.204
      m7i: 0.252
      r5: 0.302
      r6g: 0.2416
      r7g: 0.2567
      r7i: 0.3171
      r8g: 0.2824
      i3: 0.374
      i4i: 0.411
      t3: 0.2112
      t4g: 0.1696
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
    families:
      c6g: 0.1333
      c6i: 0.1666
      c6id: 0.19992
      c7g: 0.1416
      c7i: 0.17494
      c8g: 0.15576
      m6g: 0.1632
      m6i: 0.204
      m6id: 0.25168
      m7g: 0.1734
      m7i: 0.2142
      r6g: 0.2067
      r6i: 0.2584
      r6id: 0.31058
      r7g: 0.2196
      r7i: 0.27132
      r8g: 0.2416
      i4i: 0.37
      t3: 0.1901
      t4g: 0.1526
    instances:
      t3.micro: 0.0119
      t3.small: 0.0238
      t3.medium: 0.0475
      t3.large: 0.095
      t4g.small: 0.0191
      t4g.medium: 0.0382
      g6.xlarge: 1.0138
      g6.2xlarge: 1.23147
    natGateway: 0.05015
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-6:
    families:
      c6g: 0.1865
      c6i: 0.2331
      c6id: 0.27784
      c7g: 0.1982
      c7i: 0.24476
      m6g: 0.2016
      m6i: 0.252
      m6id: 0.31312
      m7g: 0.2142
      m7i: 0.2646
      r6g: 0.2537
      r6i: 0.3171
      r6id: 0.3654
      r7g: 0.2696
      r7i: 0.33296
      i4i: 0.432
      t3: 0.2218
      t4g: 0.1782
    instances:
      t3.micro: 0.0139
      t3.small: 0.0277
      t3.medium: 0.0554
      t3.2xlarge: 0.4435
      t4g.small: 0.0223
      t4g.medium: 0.0446
    natGateway: 0.06195
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ap-southeast-7:
    families:
      c6g: 0.1333
      c6i: 0.1666
      c6id: 0.19992
      c7g: 0.1416
      c7i: 0.17494
      c8g: 0.15576
      m6g: 0.1632
      m6i: 0.204
      m6id: 0.25168
      m7g: 0.1734
      m7i: 0.2142
      r6g: 0.2067
      r6i: 0.2584
      r6id: 0.31058
      r7g: 0.2196
      r7i: 0.27132
      i4i: 0.37
      t3: 0.1901
      t4g: 0.1526
    instances:
      t3.micro: 0.0119
      t3.small: 0.0238
      t3.medium: 0.0475
      t3.large: 0.095
      t4g.small: 0.0191
      t4g.medium: 0.0382
    natGateway: 0.05015
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  ca-central-1:
    families:
      c5: 0.186
      c5a: 0.168
      c6a: 0.1674
      c6g: 0.1488
      c6i: 0.186
      c6id: 0.2226
      c7g: 0.1581
      c7i: 0.1953
      c8g: 0.17392
      m5: 0.214
      m5a: 0.192
      m6a: 0.1926
      m6g: 0.1712
      m6i: 0.214
      m6id: 0.2646
      m7g: 0.1819
      m7i: 0.2247
      m8g: 0.20012
      r5: 0.276
      r5a: 0.248
      r6a: 0.2484
      r6g: 0.2208
      r6i: 0.276
      r7g: 0.2346
      r7i: 0.2898
      r8g: 0.25808
      i3: 0.344
      i4i: 0.378
      t3: 0.1856
      t3a: 0.167
      t4g: 0.1472
    instances:
      g4dn.xlarge: 0.584
      g4dn.2xlarge: 0.835
      g5.xlarge: 1.117
      g5.2xlarge: 1.34573
      g6.xlarge: 0.8936
      g6.2xlarge: 1.08547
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
    families:
      c5: 0.186
      c6g: 0.1488
      c6i: 0.186
      c6id: 0.2226
      c7g: 0.1581
      m5: 0.214
      m6g: 0.1712
      m6i: 0.214
      m6id: 0.2646
      r5: 0.276
      r6g: 0.2208
      r6i: 0.276
      r6id: 0.3318
      r7g: 0.2346
      i4i: 0.378
      t3: 0.1856
      t4g: 0.1472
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
    families:
      c5: 0.194
      c5a: 0.174
      c6a: 0.1746
      c6g: 0.1552
      c6i: 0.194
      c6id: 0.2331
      c7a: 0.23426
      c7g: 0.1649
      c7i: 0.2037
      c8g: 0.1814
      m5: 0.23
      m5a: 0.208
      m6a: 0.207
      m6g: 0.184
      m6i: 0.23
      m6id: 0.2856
      m7a: 0.27772
      m7g: 0.1955
      m7i: 0.2415
      m8g: 0.21508
      r5: 0.304
      r5a: 0.274
      r6a: 0.2736
      r6g: 0.2432
      r6i: 0.304
      r6id: 0.3633
      r7a: 0.36708
      r7g: 0.2584
      r7i: 0.3192
      r8g: 0.28424
      i3: 0.372
      i4i: 0.409
      t3: 0.192
      t3a: 0.1728
      t4g: 0.1536
    instances:
      g4dn.xlarge: 0.658
      g4dn.2xlarge: 0.94
      g5.xlarge: 1.258
      g5.2xlarge: 1.5156
      g6.xlarge: 1.0064
      g6.2xlarge: 1.22249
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
    families:
      c5: 0.213
      c6g: 0.1707
      c7g: 0.1814
      c7i: 0.22408
      m5: 0.253
      m6g: 0.2024
      m6i: 0.253
      m6id: 0.31416
      m7g: 0.2151
      r5: 0.334
      r6g: 0.2675
      r6i: 0.3344
      r7g: 0.2842
      i3: 0.409
      i4i: 0.45
      t3: 0.2112
      t4g: 0.169
    instances:
      t4g.small: 0.0211
      t4g.medium: 0.0422
      g6.xlarge: 1.085
      g6.2xlarge: 1.31796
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
    families:
      c5: 0.182
      c5a: 0.164
      c6g: 0.146
      c6i: 0.182
      c7a: 0.21976
      c7g: 0.1547
      c7i: 0.1911
      c8g: 0.1702
      m5: 0.204
      m6g: 0.164
      m6i: 0.204
      m7a: 0.24632
      m7g: 0.1734
      m7i: 0.2142
      m8g: 0.19076
      r5: 0.268
      r6g: 0.214
      r6i: 0.268
      r7a: 0.3236
      r7g: 0.2278
      r7i: 0.2814
      r8g: 0.25058
      i3: 0.326
      i4i: 0.359
      t3: 0.1728
      t4g: 0.1376
    instances:
      g4dn.xlarge: 0.558
      g4dn.2xlarge: 0.798
      g5.xlarge: 1.067
      g5.2xlarge: 1.28549
      g6.xlarge: 0.8536
      g6.2xlarge: 1.03688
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
    families:
      c5: 0.202
      c5a: 0.182
      c6g: 0.1616
      c6i: 0.202
      c7g: 0.1713
      c8g: 0.18844
      m5: 0.224
      m5a: 0.202
      m6a: 0.2016
      m6g: 0.1792
      m6i: 0.224
      m7i: 0.2352
      r5: 0.296
      r5a: 0.266
      r6g: 0.2368
      r6i: 0.296
      r7g: 0.251
      r7i: 0.3108
      i3: 0.362
      i4i: 0.398
      t3: 0.1917
      t3a: 0.1725
      t4g: 0.1536
    instances:
      t3.micro: 0.012
      t3.small: 0.024
      t3.medium: 0.0479
      t3.large: 0.0958
      g4dn.xlarge: 0.616
      g4dn.2xlarge: 0.88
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
    families:
      c5: 0.192
      c6g: 0.1459
      c7a: 0.2202
      c7g: 0.155
      c7i: 0.1915
      c8g: 0.17052
      m5: 0.214
      m6g: 0.172
      m6id: 0.2646
      m7a: 0.2584
      m7g: 0.1818
      m7i: 0.2247
      m8g: 0.19996
      r5: 0.282
      r6g: 0.2256
      r6id: 0.336
      r7a: 0.34052
      r7g: 0.2396
      r7i: 0.2961
      r8g: 0.26356
      i3: 0.344
      i4i: 0.378
      t3: 0.1824
      t4g: 0.1472
    instances:
      g6.xlarge: 0.848
      g6.2xlarge: 1.03008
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
    families:
      c5: 0.192
      c5a: 0.172
      c6a: 0.16416
      c6g: 0.1459
      c6i: 0.1824
      c6id: 0.2289
      c7a: 0.22024
      c7g: 0.155
      c7i: 0.19152
      c8g: 0.17056
      m5: 0.214
      m5a: 0.192
      m6a: 0.1926
      m6g: 0.172
      m6i: 0.214
      m6id: 0.2646
      m7a: 0.2584
      m7g: 0.1819
      m7i: 0.2247
      m8g: 0.20008
      r5: 0.282
      r5a: 0.254
      r6a: 0.2538
      r6g: 0.2256
      r6i: 0.282
      r6id: 0.336
      r7a: 0.34052
      r7g: 0.2397
      r7i: 0.2961
      r8g: 0.26368
      i3: 0.344
      i4i: 0.378
      t3: 0.1824
      t3a: 0.1632
      t4g: 0.1472
    instances:
      g4dn.xlarge: 0.587
      g4dn.2xlarge: 0.838
      g5.xlarge: 1.123
      g5.2xlarge: 1.35296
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
    families:
      c5: 0.202
      c5a: 0.182
      c6a: 0.1818
      c6g: 0.1616
      c6i: 0.202
      c6id: 0.2415
      c7a: 0.24392
      c7g: 0.1717
      c7i: 0.2121
      c8g: 0.18888
      m5: 0.222
      m5a: 0.2
      m6a: 0.1998
      m6g: 0.1776
      m6i: 0.222
      m6id: 0.2751
      m7g: 0.1887
      m7i: 0.2331
      m8g: 0.2076
      r5: 0.296
      r5a: 0.266
      r6g: 0.2368
      r6i: 0.296
      r6id: 0.3549
      r7g: 0.2516
      r7i: 0.3108
      r8g: 0.27676
      i3: 0.362
      i4i: 0.398
      t3: 0.1888
      t3a: 0.1699
      t4g: 0.1504
    instances:
      g4dn.xlarge: 0.615
      g4dn.2xlarge: 0.88
      g5.xlarge: 1.277
      g5.2xlarge: 1.53849
      g6.xlarge: 1.0216
      g6.2xlarge: 1.24095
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
    families:
      c5: 0.202
      c5a: 0.182
      c6g: 0.162
      c6i: 0.202
      c6id: 0.2415
      c7g: 0.1717
      c7i: 0.2121
      m5: 0.224
      m5a: 0.202
      m6a: 0.2016
      m6g: 0.18
      m6i: 0.224
      m7g: 0.1904
      m7i: 0.2352
      m8g: 0.20944
      r5: 0.296
      r5a: 0.266
      r6g: 0.236
      r6i: 0.296
      r7g: 0.2516
      r7i: 0.3108
      i3: 0.362
      i4i: 0.398
      t3: 0.1888
      t3a: 0.1699
      t4g: 0.1504
    instances:
      g4dn.xlarge: 0.615
      g4dn.2xlarge: 0.879
      g6.xlarge: 1.0216
      g6.2xlarge: 1.24095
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
    families:
      c5: 0.202
      c6g: 0.1532
      c6i: 0.19152
      c6id: 0.24034
      c7g: 0.1628
      m5: 0.225
      m6g: 0.1806
      m6i: 0.2247
      m6id: 0.27784
      m7g: 0.191
      r5: 0.296
      r6g: 0.2369
      r6i: 0.2961
      r6id: 0.3528
      r7g: 0.2517
      i3: 0.361
      i4i: 0.397
      t3: 0.1917
      t3a: 0.1715
      t4g: 0.1546
    instances:
      t3.micro: 0.012
      t3.small: 0.024
      t3.medium: 0.0479
      t3.large: 0.0958
      t4g.small: 0.0193
      t4g.medium: 0.0386
      g5.xlarge: 1.17915
      g5.2xlarge: 1.42061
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
    families:
      c5: 0.211
      c6g: 0.1605
      c7i: 0.2145
      m5: 0.235
      m6g: 0.1892
      m6i: 0.2354
      m7g: 0.2001
      m7i: 0.24718
      r5: 0.31
      r6g: 0.2482
      r6i: 0.3102
      r7g: 0.2637
      i3: 0.378
      i4i: 0.416
      t3: 0.2006
      t4g: 0.1632
    instances:
      t3.micro: 0.0125
      t3.small: 0.0251
      t3.medium: 0.0502
      t3.2xlarge: 0.4013
      g5.xlarge: 1.234
      g5.2xlarge: 1.48669
      g6.xlarge: 0.98824
      g6.2xlarge: 1.20043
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
    families:
      c5: 0.211
      c5a: 0.19
      c6g: 0.17
      c6i: 0.2112
      c7g: 0.1795
      m5: 0.235
      m6g: 0.188
      m6i: 0.264
      m7g: 0.2244
      m8g: 0.24684
      r5: 0.31
      r6g: 0.2482
      r6i: 0.3102
      r7g: 0.2637
      i3: 0.378
      i4i: 0.416
      t3: 0.2006
      t4g: 0.1606
    instances:
      t3.micro: 0.0125
      t3.small: 0.0251
      t3.medium: 0.0502
      t3.2xlarge: 0.4013
      t4g.small: 0.0201
      t4g.medium: 0.0402
      g4dn.xlarge: 0.645
      g4dn.2xlarge: 0.922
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
    families:
      c6g: 0.1428
      c6i: 0.1785
      c6id: 0.21168
      c7g: 0.1522
      c7i: 0.18742
      m6g: 0.1617
      m6i: 0.2016
      m6id: 0.24916
      m7g: 0.1714
      m7i: 0.21168
      r6g: 0.2117
      r6i: 0.2646
      r6id: 0.31752
      r7g: 0.2249
      r7i: 0.27784
      i4i: 0.36
      t3: 0.1747
      t4g: 0.1411
    instances:
      t3.micro: 0.0109
      t3.small: 0.0218
      t3.medium: 0.0437
      t3.large: 0.0874
      t4g.small: 0.0176
      t4g.medium: 0.0353
    natGateway: 0.04725
    publicAddress: 0.005
    hostedZone: 0.5
    kmsKey: 1
  sa-east-1:
    families:
      c5: 0.262
      c5a: 0.236
      c6a: 0.2358
      c6g: 0.2096
      c6i: 0.262
      c6id: 0.3129
      c7g: 0.2222
      c7i: 0.2751
      c8g: 0.24436
      m5: 0.306
      m5a: 0.276
      m6a: 0.2754
      m6g: 0.2448
      m6i: 0.306
      m6id: 0.378
      m7g: 0.2601
      m7i: 0.3213
      m8g: 0.28612
      r5: 0.402
      r5a: 0.362
      r6g: 0.3216
      r6i: 0.402
      r7g: 0.3409
      r7i: 0.4221
      r8g: 0.37496
      i3: 0.498
      i4i: 0.548
      t3: 0.2688
      t3a: 0.2419
      t4g: 0.2144
    instances:
      g4dn.xlarge: 0.894
      g4dn.2xlarge: 1.278
      g5.xlarge: 1.71
      g5.2xlarge: 2.06016
      g6.xlarge: 1.368
      g6.2xlarge: 1.66173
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
    families:
      c5: 0.17
      c5a: 0.154
      c6a: 0.153
      c6g: 0.136
      c6i: 0.17
      c6id: 0.2016
      c7a: 0.20528
      c7g: 0.145
      c7i: 0.1785
      c8g: 0.15952
      m5: 0.192
      m5a: 0.172
      m6a: 0.1728
      m6g: 0.154
      m6i: 0.192
      m6id: 0.2373
      m7a: 0.23184
      m7g: 0.1632
      m7i: 0.2016
      m8g: 0.17952
      r5: 0.252
      r5a: 0.226
      r6a: 0.2268
      r6g: 0.2016
      r6i: 0.252
      r6id: 0.3024
      r7a: 0.3043
      r7g: 0.2142
      r7i: 0.2646
      r8g: 0.23564
      i3: 0.312
      i4i: 0.343
      t3: 0.1664
      t3a: 0.1504
      t4g: 0.1344
    instances:
      g4dn.xlarge: 0.526
      g4dn.2xlarge: 0.752
      g5.xlarge: 1.006
      g5.2xlarge: 1.212
      g6.xlarge: 0.8048
      g6.2xlarge: 0.9776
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
    families:
      c5: 0.17
      c5a: 0.154
      c6a: 0.153
      c6g: 0.136
      c6i: 0.17
      c6id: 0.2016
      c7a: 0.20528
      c7g: 0.1445
      c7i: 0.1785
      c8g: 0.15896
      m5: 0.192
      m5a: 0.172
      m6a: 0.1728
      m6g: 0.154
      m6i: 0.192
      m6id: 0.2373
      m7a: 0.23184
      m7g: 0.1632
      m7i: 0.2016
      m8g: 0.17952
      r5: 0.252
      r5a: 0.226
      r6a: 0.2268
      r6g: 0.2016
      r6i: 0.252
      r6id: 0.3024
      r7a: 0.3043
      r7g: 0.2142
      r7i: 0.2646
      r8g: 0.23564
      i3: 0.312
      i4i: 0.343
      t3: 0.1664
      t3a: 0.1504
      t4g: 0.1344
    instances:
      g4dn.xlarge: 0.526
      g4dn.2xlarge: 0.752
      g5.xlarge: 1.006
      g5.2xlarge: 1.212
      g6.xlarge: 0.8048
      g6.2xlarge: 0.9776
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
    families:
      c5: 0.204
      c5a: 0.184
      c6g: 0.1632
      c6i: 0.204
      c7g: 0.1734
      c7i: 0.2142
      m5: 0.242
      m5a: 0.218
      m6g: 0.1936
      m6i: 0.242
      m7g: 0.2056
      m7i: 0.2541
      r5: 0.302
      r5a: 0.272
      r6g: 0.2416
      r6i: 0.302
      r7g: 0.2567
      r7i: 0.3171
      i3: 0.376
      i4i: 0.414
      t3: 0.1952
      t3a: 0.1757
      t4g: 0.1568
    instances:
      g4dn.xlarge: 0.663
      g4dn.2xlarge: 0.948
      g6.xlarge: 1.0144
      g6.2xlarge: 1.2322
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.054
    publicAddress: 0.005
    kmsKey: 1
  us-gov-west-1:
    families:
      c5: 0.204
      c5a: 0.184
      c6g: 0.1632
      c6i: 0.204
      c6id: 0.2436
      c7g: 0.1734
      c7i: 0.2142
      m5: 0.242
      m5a: 0.218
      m6g: 0.1936
      m6i: 0.242
      m6id: 0.3004
      m7g: 0.2057
      m7i: 0.2541
      r5: 0.302
      r5a: 0.272
      r6g: 0.2416
      r6i: 0.302
      r6id: 0.3634
      r7g: 0.2567
      r7i: 0.3171
      r8g: 0.28237
      i3: 0.376
      i4i: 0.414
      t3: 0.1952
      t3a: 0.1757
      t4g: 0.1568
    instances:
      g4dn.xlarge: 0.663
      g4dn.2xlarge: 0.948
      g6.xlarge: 1.0144
      g6.2xlarge: 1.2322
    volumes:
      gp3:
        gib: 0.096
        iops: [{ above: 3000, price: 0.006 }]
        throughput: [{ above: 125, price: 0.048 }]
    natGateway: 0.054
    publicAddress: 0.005
    kmsKey: 1
  us-west-1:
    families:
      c5: 0.212
      c5a: 0.19
      c6a: 0.1908
      c6g: 0.1696
      c6i: 0.212
      c7g: 0.1802
      c7i: 0.2226
      c8g: 0.19824
      m5: 0.224
      m5a: 0.202
      m6a: 0.2016
      m6g: 0.1792
      m6i: 0.224
      m6id: 0.2793
      m7g: 0.1904
      m7i: 0.2352
      m8g: 0.20944
      r5: 0.28
      r5a: 0.252
      r6a: 0.252
      r6g: 0.224
      r6i: 0.28
      r7g: 0.238
      r7i: 0.294
      r8g: 0.2618
      i3: 0.344
      i4i: 0.378
      t3: 0.1984
      t3a: 0.1786
      t4g: 0.16
    instances:
      g4dn.xlarge: 0.631
      g4dn.2xlarge: 0.902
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
    families:
      c5: 0.17
      c5a: 0.154
      c6a: 0.153
      c6g: 0.136
      c6i: 0.17
      c6id: 0.2016
      c7a: 0.20528
      c7g: 0.145
      c7i: 0.1785
      c8g: 0.15952
      m5: 0.192
      m5a: 0.172
      m6a: 0.1728
      m6g: 0.154
      m6i: 0.192
      m6id: 0.2373
      m7a: 0.23184
      m7g: 0.1632
      m7i: 0.2016
      m8g: 0.17952
      r5: 0.252
      r5a: 0.226
      r6a: 0.2268
      r6g: 0.2016
      r6i: 0.252
      r6id: 0.3024
      r7a: 0.3043
      r7g: 0.2142
      r7i: 0.2646
      r8g: 0.23564
      i3: 0.312
      i4i: 0.343
      t3: 0.1664
      t3a: 0.1504
      t4g: 0.1344
    instances:
      g4dn.xlarge: 0.526
      g4dn.2xlarge: 0.752
      g5.xlarge: 1.006
      g5.2xlarge: 1.212
      g6.xlarge: 0.8048
      g6.2xlarge: 0.9776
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
