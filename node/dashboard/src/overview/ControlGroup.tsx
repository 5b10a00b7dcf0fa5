import { useNode } from "../api/node";
import type { ControlComparison } from "../api/types";
import { number, plural } from "../format";
import { Card } from "../ui/Card";
import { Comparison } from "./Comparison";

export function ControlGroup({ comparison }: { comparison: ControlComparison }) {
  const { share } = comparison;
  const setting = share ? `${number(100 * share)}% of new conversations get no lessons` : "Turned off";
  return (
    <Card title="Control group" aside={<span class="meta">{setting}</span>}>
      <Comparison comparison={comparison} label="Comparison of the groups" />
    </Card>
  );
}

/** What lessons change in the pass rate. */
export function Gain({ comparison: { success, with_lessons, without_lessons } }: { comparison: ControlComparison }) {
  const { difference } = success;
  // No run is compared while one group has no grade, but the other's grades have arrived all the same.
  const served = difference ? success.compared_with : (with_lessons.graded ?? 0);
  const withheld = difference ? success.compared_without : (without_lessons.graded ?? 0);
  const points = (value: number) => `${value < 0 ? "−" : "+"}${Math.abs(100 * value).toFixed(1)}`;
  return (
    <Card title="Gain from lessons" aside={<span class="meta">This site</span>}>
      {difference ? (
        <div>
          <p class="headline">
            <strong class="figure">{points(difference.estimate)}</strong> points of pass rate
          </p>
          <p>
            95% interval: {points(difference.low)} to {points(difference.high)}
            {difference.low <= 0 && difference.high >= 0 && ", so it may be chance"}
          </p>
        </div>
      ) : (
        <p>Too little data: each group needs 30 graded runs.</p>
      )}
      <p class="meta">
        {plural(served, "graded run")} with lessons, against a random {number(withheld)} without
      </p>
    </Card>
  );
}

export function ControlGroupOff() {
  const { fleet } = useNode();
  return (
    <Card title="Control group" aside={<span class="meta">Off</span>}>
      <p>A trend alone proves nothing, because tasks, models and graders change too.</p>
      <p class="aside">
        To measure whether lessons help, withhold them from a random share of conversations.{" "}
        {fleet ? (
          <>
            Run <code>folklore fleet set --control-share 0.2</code>.
          </>
        ) : (
          <>
            In a fleet, run <code>folklore fleet set --control-share 0.2</code>. Otherwise add{" "}
            <code>control_share = 0.2</code> under <code>[hooks]</code> in the data directory's{" "}
            <code>folklore.toml</code>, and restart the daemon.
          </>
        )}
      </p>
    </Card>
  );
}
