/** Says when a zone's Kubernetes, operating system or image is due for an update. */
import { SUPPORTED_MINORS, minorVersionOf } from '../spec/versions.ts';
import { DAY } from '../../durations.ts';

/** https://kubernetes.io/releases/patch-releases/ */
export const KUBERNETES_END_OF_LIFE: Readonly<Record<string, string>> = {
  '1.32': '2026-02-28',
  '1.33': '2026-06-28',
  '1.34': '2026-10-27',
  '1.35': '2027-02-28',
  '1.36': '2027-06-28',
};

/** The end of long-term support: https://wiki.debian.org/LTS */
const DEBIAN_END_OF_LIFE: Readonly<Record<string, string>> = {
  11: '2026-08-31',
  12: '2028-06-30',
  13: '2030-06-30',
};

const NOTICE_MS = 90 * DAY;
const IMAGE_LIFETIME_MS = 90 * DAY;

export interface ZoneSoftware {
  readonly kubernetesVersion: string;
  readonly bakedAt?: string | undefined;
  readonly sourceImageName?: string | undefined;
}

/** A text changes only when a date has passed, so it can identify its notification. */
export function ageNotes(
  { kubernetesVersion, bakedAt, sourceImageName = '' }: ZoneSoftware,
  now: number,
): string[] {
  function endOf(what: string, date: string | undefined, cure: string): string[] {
    if (date === undefined || Date.parse(date) - now > NOTICE_MS) return [];
    return [`security fixes for ${what} ${now < Date.parse(date) ? 'end' : 'ended'} on ${date}; ${cure}`];
  }
  const minor = `1.${minorVersionOf(kubernetesVersion)}`;
  const next = `1.${minorVersionOf(kubernetesVersion) + 1}`;
  const [, debian = ''] = /^debian-(\d+)-/.exec(sourceImageName) ?? [];
  const first = SUPPORTED_MINORS.includes(next) ? '' : 'upgrade zonewright, ';
  return [
    ...endOf(
      `Kubernetes ${minor}`,
      KUBERNETES_END_OF_LIFE[minor],
      `${first}set "kubernetes.version" to a release of ${next}, and run "zonewright zone update FILE"`,
    ),
    ...endOf(
      `Debian ${debian}`,
      DEBIAN_END_OF_LIFE[debian],
      'choose a newer source image, and run "zonewright zone update FILE --image"',
    ),
    ...(bakedAt !== undefined && now - Date.parse(bakedAt) > IMAGE_LIFETIME_MS
      ? [
          `the image has had no security updates since ${bakedAt.slice(0, 10)}; run "zonewright zone update FILE --security-updates"`,
        ]
      : []),
  ];
}
