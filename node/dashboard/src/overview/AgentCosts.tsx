import type { AgentStats, ControlComparison, CostTotals } from "../api/types";
import { fixed, number, plural } from "../format";
import { useParam } from "../router";
import { Card } from "../ui/Card";
import { Comparison } from "./Comparison";
import { CostChart } from "./CostChart";
import { dollars } from "./dollars";

const TOKEN_VERDICTS = {
  saves: ["Saves tokens", "good"],
  "costs-more": ["Costs more", "bad"],
  unclear: ["No clear change", ""],
  unknown: ["Too little data", ""],
} as const;

const tokensOf = ({ input_tokens = 0, output_tokens = 0 }: CostTotals) => input_tokens + output_tokens;
const ended = (it: ControlComparison) => it.with_lessons.conversations + it.without_lessons.conversations;

interface Props {
  agents: AgentStats[];
  /** The comparison of all agents together. */
  control: ControlComparison | null | undefined;
  hasPrices: boolean;
}

export function AgentCosts({ agents, control, hasPrices }: Props) {
  const [selected, setSelected] = useParam("agent");
  const shown = agents.find(({ name }) => name === selected) ?? agents[0];
  if (!shown) return null;
  const unanswered = agents.reduce((sum, agent) => sum + (agent.unanswered_runs ?? 0), 0);
  return (
    <Card title="Turns and tokens" aside={<span class="meta">An average run of each agent</span>}>
      <div class="scroll" role="group" aria-label="Averages by agent" tabIndex={0}>
        <table class="agents">
          <thead>
            <tr>
              <th>Agent</th>
              <th class="wide-only">Runs</th>
              <th>Turns</th>
              <th class={hasPrices ? "wide-only" : undefined}>Tool calls</th>
              <th class="wide-only">Seconds</th>
              <th class={hasPrices ? "wide-only" : undefined}>Tokens</th>
              <th class="wide-only">Of them cached</th>
              <th class="wide-only">Learning tokens</th>
              {hasPrices && <th>Cost</th>}
              {control && <th>Memory</th>}
            </tr>
          </thead>
          <tbody>
            {agents.map((agent) => (
              <tr key={agent.name}>
                <td>
                  {agents.length > 1 ? (
                    <button aria-pressed={agent === shown} onClick={() => setSelected(agent.name)}>
                      {agent.name}
                    </button>
                  ) : (
                    agent.name
                  )}
                </td>
                <Averages agent={agent} hasPrices={hasPrices} />
                {hasPrices && <td>{meanCost(agent)}</td>}
                {control && <TokenVerdict agent={agent} />}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {agents.length > 1 && <h3>{shown.name}</h3>}
      {shown.trend.length > 0 && (
        <div class="columns">
          <CostChart agent={shown} noun="Turns" sumOf={({ turns }) => turns} />
          <CostChart agent={shown} noun="Tokens" sumOf={tokensOf} />
        </div>
      )}
      <p class="meta">
        Tasks and models change too, so only a control group shows what memory has caused.
        {agents.some(({ totals }) => totals.estimated) && " Tokens with ~ include estimates."}
        {control && " Learning tokens are what the learning model spent for each run outside the control group."}
        {unanswered > 0 && ` Left out: ${plural(unanswered, "run")} whose last call the provider did not answer.`}
      </p>
      {control && shown.control && ended(shown.control) < ended(control) && (
        <Comparison comparison={shown.control} label="Comparison of this agent's groups" />
      )}
    </Card>
  );
}

function Averages({ agent: { totals, writer_tokens_per_run }, hasPrices }: { agent: AgentStats; hasPrices: boolean }) {
  // On a phone, these columns give way to the cost.
  const optional = hasPrices ? "wide-only" : undefined;
  const mean = (sum: number, digits: number) => (totals.runs ? fixed(sum / totals.runs, digits) : "–");
  return (
    <>
      <td class="wide-only">{number(totals.runs)}</td>
      <td>{mean(totals.turns, 1)}</td>
      <td class={optional}>{mean(totals.tool_calls ?? 0, 1)}</td>
      <td class="wide-only">{mean(totals.duration_ms / 1000, 1)}</td>
      <td class={optional}>
        {totals.estimated && "~"}
        {mean(tokensOf(totals), 0)}
      </td>
      <td class="wide-only">{mean(totals.cached_input_tokens ?? 0, 0)}</td>
      <td class="wide-only">{fixed(writer_tokens_per_run, 0)}</td>
    </>
  );
}

function meanCost({ totals, dollars: sum }: AgentStats): string {
  if (totals.runs === 0) return "–";
  return typeof sum === "number" ? `${totals.estimated ? "~" : ""}${dollars(sum / totals.runs)}` : "No price";
}

function TokenVerdict({ agent: { control } }: { agent: AgentStats }) {
  if (!control?.cost) return <td>Not compared</td>;
  const [text, tone] = TOKEN_VERDICTS[control.cost.verdict];
  return (
    <td>
      <span class={`badge ${tone}`}>{text}</span>
    </td>
  );
}
