import { bankName, useNode } from "../api/node";
import type { MistakesReport } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, sentence } from "../format";
import { useParam } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { Prose } from "../ui/Prose";
import { MistakeItem, STATES } from "./MistakeItem";
import { Questions } from "./Questions";
import { ReportingSites, StaleNotice } from "./ReportingSites";
import { Undelivered } from "./Undelivered";
import { UnusedFeedback } from "./UnusedFeedback";

export function MistakesPage() {
  const { bank, banks } = useNode();
  const [environment, setEnvironment] = useParam("environment");
  const [wanted, setWanted] = useParam("mistake");
  const query = useQuery("mistakes", { bank }, { environment });
  const lead =
    query.data && `All sites of bank ${bankName(banks, query.data.bank.bank)}, as far as they have reported.`;
  return (
    <Page
      title="Do mistakes come back?"
      lead={lead}
      actions={<EnvironmentChoice environment={environment} onChange={setEnvironment} />}
    >
      <Loaded query={query}>
        {(report) => (
          <>
            <StaleNotice sites={report.sites} />
            {report.warnings.map((warning) => (
              <p key={warning} class="notice warn">
                <Prose text={sentence(warning)} />
              </p>
            ))}
            <Questions report={report} />
            <Mistakes report={report} wanted={wanted} showAll={() => setWanted("")} />
            <Undelivered report={report} />
            <div class="columns">
              <UnusedFeedback report={report} />
              <ReportingSites report={report} />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Feedback stays in its environment, so each has its own mistakes. Shows nothing if there is only production. */
function EnvironmentChoice({ environment, onChange }: { environment: string; onChange: (name: string) => void }) {
  const { data } = useQuery("handbooks", { bank: useNode().bank }, { live: false });
  const names = new Set([environment, ...(data?.projects ?? []).map((project) => project.environment ?? "")]);
  names.delete("");
  if (names.size === 0) return null;
  return (
    <select aria-label="Environment" value={environment} onChange={(event) => onChange(event.currentTarget.value)}>
      <option value="">production</option>
      {[...names].sort().map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

interface ListProps {
  report: MistakesReport;
  /** The id of the only mistake to show. Empty for all. */
  wanted: string;
  showAll: () => void;
}

function Mistakes({ report, wanted, showAll }: ListProps) {
  const [offset, setOffset] = useOffset("offset");
  const mistakes = report.mistakes.filter(({ ids }) => !wanted || ids.includes(wanted));
  const count = (state: string) => mistakes.filter((mistake) => mistake.state === state).length;
  const totals = (
    <p class="meta">
      <span>{plural(mistakes.length, "mistake")}</span>
      {Object.entries(STATES).map(
        ([state, { label }]) =>
          count(state) > 0 && (
            <span key={state}>
              {label}: {count(state)}
            </span>
          ),
      )}
    </p>
  );
  return (
    <Card title="Mistakes" aside={mistakes.length > 0 && !wanted && totals}>
      {wanted && (
        <p class="notice info heading">
          <span>{mistakes.length > 0 ? "Only one mistake" : "This report does not have that mistake"}</span>
          <button class="link" onClick={showAll}>
            All mistakes
          </button>
        </p>
      )}
      {mistakes.length === 0 && !wanted && (
        <Empty title="No mistake is on record">
          The learning model names one when it reads a failed grade, a correction, a rejected call or a complaint. Runs
          that nobody has reviewed may still be wrong.
        </Empty>
      )}
      <ul class="rows">
        {mistakes.slice(offset, offset + PAGE).map((mistake) => (
          <MistakeItem key={mistake.id} mistake={mistake} report={report} />
        ))}
      </ul>
      <Pager offset={offset} total={mistakes.length} onChange={setOffset} />
    </Card>
  );
}
