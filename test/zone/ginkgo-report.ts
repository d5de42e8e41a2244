/** Compares Ginkgo's JSON report with the specs that had to run. */

interface SpecReport {
  readonly ContainerHierarchyTexts: readonly string[] | null;
  readonly LeafNodeType: string;
  readonly LeafNodeText: string;
  readonly State: string;
  readonly Failure?: { readonly Message: string };
}

export interface GinkgoReport {
  readonly SpecReports: readonly SpecReport[] | null;
  readonly SpecialSuiteFailureReasons: readonly string[] | null;
}

/** The suite's setup has no text, and is named by its type. */
const nameOf = (spec: SpecReport) =>
  [...(spec.ContainerHierarchyTexts ?? []), spec.LeafNodeText || spec.LeafNodeType].join(' ');

/** Counts the expected specs, and describes each that did not pass. A spec that skips itself has not passed. */
export function summarizeReport(report: GinkgoReport, expected: readonly string[]) {
  const reports = report.SpecReports ?? [];
  const byName = new Map(reports.map((spec) => [nameOf(spec), spec]));
  const failed = reports.filter(({ State }) => !['passed', 'skipped', 'pending'].includes(State));
  const passed = expected.filter((name) => byName.get(name)?.State === 'passed');
  const notRun = expected.filter(
    (name) => !passed.includes(name) && !failed.some((spec) => nameOf(spec) === name),
  );
  const why = (spec?: SpecReport) =>
    spec?.Failure?.Message ? `\n  ${spec.Failure.Message.slice(0, 1_000)}` : '';
  return {
    counts: `${expected.length} specs: ${passed.length} passed, ${expected.length - passed.length - notRun.length} failed, ${notRun.length} did not run`,
    problems: [
      ...(report.SpecialSuiteFailureReasons ?? []),
      ...failed.map((spec) => `${spec.State}: ${nameOf(spec)}${why(spec)}`),
      ...notRun.map((name) => `did not run: ${name}${why(byName.get(name))}`),
    ],
  };
}
