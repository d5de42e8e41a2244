/**
 * Lists every change to Debian in the sandbox's source image, with the reason. They are needed because a sandbox machine is
 * a container, while an EC2 instance has its own kernel. The file contents are in `container/`.
 */

interface Difference {
  readonly why: string;
  /** Files that are added or that replace Debian's. */
  readonly files?: readonly string[];
  /** Symbolic links, and what they point to. */
  readonly links?: Readonly<Record<string, string>>;
  readonly masked?: readonly string[];
}

export const SOURCE_IMAGE_DIFFERENCES: readonly Difference[] = [
  {
    why: 'On EC2, DHCP provides the address and resolver; in the sandbox, the network is configured before boot',
    files: ['etc/resolv.conf', 'etc/hosts', 'etc/hostname'],
    masked: [
      // With a writable /sys, these wait for udev forever and block cloud-init.
      'systemd-networkd.service',
      'systemd-networkd.socket',
      'systemd-networkd-wait-online.service',
      'systemd-network-generator.service',
    ],
  },
  {
    why: "cloud-init does not read DMI data in a container, so a stub returns EC2's values; it has no disk or mirror to set up",
    files: ['usr/local/sbin/dmidecode', 'etc/cloud/cloud.cfg.d/90-sandbox.cfg'],
    masked: ['cloud-init-hotplugd.socket', 'cloud-init-hotplugd.service'],
  },
  {
    why: "A sandbox machine is a container, and must not change its host's kernel, devices, clock or limits",
    links: {
      'etc/sysctl.d/50-default.conf': '/dev/null',
      'etc/sysctl.d/50-pid-max.conf': '/dev/null',
      'etc/sysctl.d/99-protect-links.conf': '/dev/null',
      'etc/sysctl.d/60-zonewright-limits.conf': '/dev/null',
    },
    masked: [
      'chrony.service',
      'chrony-wait.service',
      'systemd-timesyncd.service',
      'systemd-udevd.service',
      'systemd-udevd-control.socket',
      'systemd-udevd-kernel.socket',
      'systemd-udev-trigger.service',
      'systemd-udev-settle.service',
      'systemd-modules-load.service',
      'apparmor.service',
      'systemd-random-seed.service',
      'systemd-pstore.service',
      'systemd-binfmt.service',
      'systemd-repart.service',
      'systemd-firstboot.service',
      'systemd-hwdb-update.service',
      'systemd-update-utmp.service',
      'systemd-update-utmp-runlevel.service',
      'systemd-tmpfiles-setup-dev.service',
      'kmod-static-nodes.service',
      'sys-kernel-config.mount',
      'sys-kernel-debug.mount',
      'sys-kernel-tracing.mount',
      'sys-fs-fuse-connections.mount',
      'dev-hugepages.mount',
      'dev-mqueue.mount',
      'proc-sys-fs-binfmt_misc.automount',
      'proc-sys-fs-binfmt_misc.mount',
    ],
  },
  {
    why: 'A container has no initramfs to mount /run with noexec, and no udev to create device links for volumes',
    files: ['usr/local/lib/zonewright-sandbox/prepare-boot', 'etc/systemd/system/sandbox-boot.service'],
    links: { 'etc/systemd/system/sysinit.target.wants/sandbox-boot.service': '../sandbox-boot.service' },
  },
  {
    why: "The host's cgroups may be v1 and are mounted read-only; pods are not confined by AppArmor",
    files: [
      'usr/local/lib/zonewright-sandbox/prepare-cgroups',
      'etc/systemd/system/sandbox-cgroups.service',
      'etc/zonewright/profile.d/containerd.toml',
      'etc/zonewright/profile.d/kubelet.yaml',
    ],
    links: {
      'etc/systemd/system/sysinit.target.wants/sandbox-cgroups.service': '../sandbox-cgroups.service',
    },
  },
  {
    why: 'Sandbox machines cannot download another container runtime, so they use the containerd package of Debian',
    files: ['etc/zonewright/profile.d/container-runtime'],
  },
  {
    why: "The conntrack table size is host-wide and cannot be changed from a machine's network namespace",
    files: ['etc/zonewright/profile.d/kube-proxy.yaml'],
  },
  {
    why: 'Sandbox machines have no console logins and are too short-lived to need periodic maintenance',
    links: { 'etc/systemd/system/default.target': '/lib/systemd/system/multi-user.target' },
    masked: [
      'console-getty.service',
      'getty.target',
      'apt-daily.timer',
      'apt-daily-upgrade.timer',
      'apt-daily.service',
      'apt-daily-upgrade.service',
      'dpkg-db-backup.timer',
      'e2scrub_all.timer',
      'e2scrub_reap.service',
      'fstrim.timer',
    ],
  },
];
