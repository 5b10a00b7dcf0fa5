import type { ModelTurn, RunDetail } from "../api/types";
import { number } from "../format";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Pager } from "../ui/Pager";
import { elapsed, tokenCount, totalTokens } from "./cost";
import { StepItem } from "./StepItem";

interface Props {
  detail: RunDetail;
  offset: number;
  onPage: (offset: number) => void;
}

/** One page of a run's steps. Each turn stands above the steps that came of it. */
export function Steps({ detail: { run, steps, total, turns, cost }, offset, onPage }: Props) {
  if (total === 0 && turns.length === 0 && run.outcome) return null;
  // A long run has only its latest turns.
  const earlier = (cost?.turns ?? turns.length) - turns.length;
  const largest = Math.max(1, ...turns.map(totalTokens));
  const turnsAfter = (isWanted: (step: number) => boolean) =>
    turns.map(
      (turn, index) =>
        isWanted(turn.after_step ?? 0) && <Turn key={index} n={earlier + index + 1} turn={turn} largest={largest} />,
    );
  const lastStep = steps.at(-1)?.n ?? 0;
  const lastTurns = offset + steps.length >= total ? turnsAfter((step) => step >= lastStep) : [];
  return (
    <Card title="Steps" aside={total < run.steps && <span class="meta">Only the latest {total} are shown</span>}>
      {total === 0 && turns.length === 0 && (
        <Empty title="No steps">Steps appear here as the agent records them.</Empty>
      )}
      <ol class="rows">
        {steps.map((step) => (
          <StepItem key={step.n} step={step}>
            {turnsAfter((before) => before === step.n - 1)}
          </StepItem>
        ))}
      </ol>
      {lastTurns}
      <Pager offset={offset} total={total} onChange={onPage} />
    </Card>
  );
}

/** Its bar compares it with the run's largest turn. */
function Turn({ n, turn, largest }: { n: number; turn: ModelTurn; largest: number }) {
  const cached = turn.cached_input_tokens ?? 0;
  const width = (tokens: number) => ({ width: `${(100 * tokens) / largest}%` });
  return (
    <p class="meta turn">
      <strong>Turn {number(n)}</strong>
      <span>
        {tokenCount(turn.input_tokens, turn)} tokens in{cached > 0 && ` (${number(cached)} cached)`}
      </span>
      <span>{tokenCount(turn.output_tokens, turn)} out</span>
      {typeof turn.duration_ms === "number" && <span>{elapsed(turn.duration_ms)}</span>}
      <span class="share" aria-hidden>
        <i class="cached" style={width(cached)} />
        <i style={width(totalTokens(turn) - cached)} />
      </span>
    </p>
  );
}
