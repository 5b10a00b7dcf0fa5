import { useNode } from "../api/node";
import { may } from "../api/session";
import { useQuery } from "../api/useQuery";
import { NetworkNotices } from "../network/NetworkNotices";
import { useParam } from "../router";
import { ModelNotices } from "../runs/ModelNotices";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { ActivityChart } from "./ActivityChart";
import { AgentCosts } from "./AgentCosts";
import { ControlGroup, ControlGroupOff, Gain } from "./ControlGroup";
import { Cost } from "./Cost";
import { DailyTable } from "./DailyTable";
import { FirstStep, isIdle } from "./FirstStep";
import { PassRate } from "./PassRate";
import { Ranking } from "./Ranking";
import { RepeatedErrors } from "./RepeatedErrors";
import { Spending } from "./Spending";
import { Totals } from "./Totals";
import { WriterFailure } from "./WriterFailure";

const PERIODS = [7, 30, 90];
const DEFAULT_PERIOD = 30;

export function OverviewPage() {
  const [chosen, setPeriod] = useParam("days");
  const period = PERIODS.find((days) => days === Number(chosen)) ?? DEFAULT_PERIOD;
  const stats = useQuery("stats", { bank: useNode().bank, days: period });
  const health = useQuery("health", null, { enabled: may("read", "node") });
  const periods = (
    <div class="actions" role="group" aria-label="Period">
      {PERIODS.map((days) => (
        <button key={days} aria-pressed={days === period} onClick={() => setPeriod(days)}>
          {days} days
        </button>
      ))}
    </div>
  );
  return (
    <Page title="Is it helping?" lead="The figures are this site's, unless they say otherwise." actions={periods}>
      <WriterFailure reason={health.data?.load?.writer_failure} />
      <ModelNotices {...health.data?.load} />
      <NetworkNotices banks={health.data?.banks ?? []} />
      {stats.data && isIdle(stats.data) && <FirstStep />}
      <Loaded query={stats}>
        {({ totals, days, grades, examples, top_errors, control, agents = [], models = [], money, ranking }) => (
          <>
            {control && <ControlGroup comparison={control} />}
            <AgentCosts agents={agents} control={control} hasPrices={!!money} />
            <Spending models={models} money={money} hasControlGroup={!!control} />
            <div class="columns uneven level">
              <PassRate grades={grades} />
              <div class="stack">
                {control ? grades.graded > 0 && <Gain comparison={control} /> : <ControlGroupOff />}
                <Cost totals={totals} />
              </div>
            </div>
            <Totals totals={totals} examples={examples} />
            <Ranking ranking={ranking} />
            <Card title="Lessons per day">
              {grades.graded > 0 || Object.values(totals).some(Boolean) ? (
                <>
                  <ActivityChart days={days} />
                  <DailyTable days={days} />
                </>
              ) : (
                <p class="meta">No activity in this period.</p>
              )}
            </Card>
            {may("write") && <RepeatedErrors errors={top_errors} />}
            {!may("admin", "node") && (
              <p class="meta">Error lines need a write token, and those from hooks an admin token for all banks.</p>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
