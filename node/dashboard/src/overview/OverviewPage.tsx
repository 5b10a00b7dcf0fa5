import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import { may } from "../api/session";
import { useQuery } from "../api/useQuery";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { ActivityChart } from "./ActivityChart";
import { ControlGroup, ControlGroupOff } from "./ControlGroup";
import { DailyTable } from "./DailyTable";
import { Ranking } from "./Ranking";
import { RepeatedErrors } from "./RepeatedErrors";
import { Totals } from "./Totals";

export function OverviewPage() {
  const [period, setPeriod] = useState(30);
  const stats = useQuery("stats", { bank: useNode().bank, days: period });
  const periods = (
    <div class="actions" role="group" aria-label="Period">
      {[7, 30, 90].map((days) => (
        <button key={days} aria-pressed={days === period} onClick={() => setPeriod(days)}>
          {days} days
        </button>
      ))}
    </div>
  );
  return (
    <Page title="Is it helping?" lead="What this node learned and gave to agents." actions={periods}>
      <Loaded query={stats}>
        {({ totals, days, top_errors, control, ranking }) => (
          <>
            {control && <ControlGroup comparison={control} />}
            <Totals totals={totals} />
            <Ranking ranking={ranking} />
            <Card title="Lessons per day">
              {Object.values(totals).some(Boolean) ? (
                <>
                  <ActivityChart days={days} />
                  <DailyTable days={days} />
                </>
              ) : (
                <Empty title="No activity in this period">
                  Connect an agent with <code>folklore install claude-code</code> (or codex, gemini, cursor).
                  {top_errors.length === 0 && (
                    <>
                      {" "}
                      To learn from past conversations, run <code>folklore scan</code>.
                    </>
                  )}
                </Empty>
              )}
            </Card>
            {may("write") && <RepeatedErrors errors={top_errors} />}
            {!control && <ControlGroupOff />}
            {!may("admin", "node") && (
              <p class="meta">Error lines need a write token, and those from hooks an admin token for all banks.</p>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
