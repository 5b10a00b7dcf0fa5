import { useNode } from "../api/node";
import type { Routes } from "../api/types";
import { HowToConnect } from "../shell/HowToConnect";
import { Card } from "../ui/Card";

/** Whether no agent has worked in the period. Lessons from peers arrive without one. */
export function isIdle({ totals, grades, agents = [] }: Routes["stats"][1]): boolean {
  return grades.graded === 0 && agents.length === 0 && totals.given + totals.learned + totals.errors === 0;
}

export function FirstStep() {
  return (
    <Card title="Connect an agent" aside={<span class="meta">No agent has worked here in this period</span>}>
      <p>
        <HowToConnect />
      </p>
      {!useNode().fleet && (
        <p>
          To learn from a coding agent's past conversations, run <code>folklore scan</code>.
        </p>
      )}
    </Card>
  );
}
