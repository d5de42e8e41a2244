/**
 * What tells a machine of the sandbox from one on EC2, which has a kernel of its own: everything that its source image
 * holds beside Debian's packages, and why. The text of files is below `container/`.
 */

interface Difference {
  readonly why: string;
  /** Files put in the place of Debian's own, or added. */
  readonly files?: readonly string[];
  /** Symbolic links, and what they point to. */
  readonly links?: Readonly<Record<string, string>>;
  readonly masked?: readonly string[];
}

export const DIFFERENCES: readonly Difference[] = [
  {
    why: "EC2's DHCP hands out address and resolver; here a machine has its network before it boots",
    files: ['etc/resolv.conf', 'etc/hosts', 'etc/hostname'],
    masked: [
      // With a writable /sys these wait for udev for ever, and cloud-init for them.
      'systemd-networkd.service',
      'systemd-networkd.socket',
      'systemd-networkd-wait-online.service',
      'systemd-network-generator.service',
    ],
  },
  {
    why: 'cloud-init asks no firmware inside a container: it is answered as by EC2, and has no disk or mirror to prepare',
    files: ['usr/local/sbin/dmidecode', 'etc/cloud/cloud.cfg.d/90-sandbox.cfg'],
    masked: ['cloud-init-hotplugd.socket', 'cloud-init-hotplugd.service'],
  },
  {
    why: 'Kernel, devices, clock and the limits of the whole computer are not for a machine to change',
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
    why: 'A container has no initramfs to mount /run with noexec, and no udev to link the other names of its volumes',
    files: ['usr/local/lib/zonewright-sandbox/prepare-boot', 'etc/systemd/system/sandbox-boot.service'],
    links: { 'etc/systemd/system/sysinit.target.wants/sandbox-boot.service': '../sandbox-boot.service' },
  },
  {
    why: 'Cgroups belong to the computer, of version 1 perhaps, and come read-only; pods are not confined by AppArmor',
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
    why: 'Nothing outside can be reached, so that machines keep the container runtime of Debian',
    files: ['etc/zonewright/profile.d/container-runtime'],
  },
  {
    why: "Connection tracking is sized for the whole computer; a machine's network namespace cannot change it",
    files: ['etc/zonewright/profile.d/kube-proxy.yaml'],
  },
  {
    why: 'Nobody logs in on a console, and chores are of machines that live for months',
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
