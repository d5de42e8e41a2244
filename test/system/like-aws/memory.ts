/** Samples how much of its instance's memory a machine needs. */
import { globSync, readFileSync } from 'node:fs';

const read = (file) => {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
};

/** The machine's processes, or those whose command line matches. */
export function pidsOf(instanceId, command = /./) {
  const files = globSync(`/sys/fs/cgroup/{memory/,}zonewright-${instanceId}/**/cgroup.procs`);
  const pids = new Set(files.flatMap((file) => read(file).match(/\d+/g) ?? []));
  return [...pids].map(Number).filter((pid) => command.test(read(`/proc/${pid}/cmdline`)));
}

/** The proportional set size of all its processes, which includes their programs but not the rest of the page cache. */
function usedMiB(instanceId) {
  const kib = pidsOf(instanceId).map((pid) =>
    Number(/^Pss: +(\d+)/m.exec(read(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0),
  );
  return Math.round(kib.reduce((sum, one) => sum + one, 0) / 1024);
}

export function watchMemory(instanceId) {
  const watch = { peakMiB: 0, stop: () => clearInterval(timer) };
  const timer = setInterval(
    () => (watch.peakMiB = Math.max(watch.peakMiB, usedMiB(instanceId))),
    2_000,
  ).unref();
  return watch;
}
