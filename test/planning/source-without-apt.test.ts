import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemWithoutApt } from '../../planning/images/source-image.ts';

for (const [Name, ImageOwnerAlias, PlatformDetails, expected] of [
  ['al2023-ami-2023.5.20240624.0-kernel-6.1-x86_64', 'amazon', 'Linux/UNIX', 'Amazon Linux'],
  ['amzn2-ami-hvm-2.0.20240620.0-x86_64-gp2', 'amazon', 'Linux/UNIX', 'Amazon Linux'],
  ['our-base', undefined, 'Red Hat Enterprise Linux', 'Red Hat Enterprise Linux'],
  ['debian-12-amd64-20231013-1532', 'amazon', 'Linux/UNIX', undefined],
  ['amzn-team-debian', undefined, 'Linux/UNIX', undefined],
])
  test(`the source ${Name} is ${expected ? 'known to lack apt' : 'left to the builder'}`, () => {
    assert.equal(systemWithoutApt({ Name, ImageOwnerAlias, PlatformDetails }).withoutApt, expected);
  });
