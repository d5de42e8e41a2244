import { hostPackages } from '../debian-packages.ts';

/** Programs that tests use to validate generated files, or to run commands as a machine would. */
const FOR_TESTS = ['curl', 'openssl', 'python3', 'systemd'];

export const debianPackagesForTests = hostPackages('test-packages', FOR_TESTS, '/usr/bin/curl');

/** QEMU, with which tests boot machines that have their own kernel. */
export const qemu = hostPackages(
  'qemu',
  ['dnsmasq-base', 'fdisk', 'qemu-system-x86'],
  '/usr/bin/qemu-system-x86_64',
);
