import type { Routes, RunCost, RunOrder, RunPrice } from "../api/types";
import { number } from "../format";
import { href } from "../router";
import { elapsed, hasUsage, priceText, tokenCount, totalTokens } from "./cost";
import { changedList, type RunFilters } from "./filters";
import { FeedbackLines, RunFacts } from "./RunFacts";

interface Column {
  order: RunOrder;
  label: string;
  figure: (cost: RunCost, price?: RunPrice) => string;
}

const COLUMNS: Column[] = [
  { order: "turns", label: "Turns", figure: (cost) => number(cost.turns) },
  { order: "tokens", label: "Tokens", figure: (cost) => tokenCount(totalTokens(cost), cost) },
  { order: "dollars", label: "Cost", figure: (cost, price) => priceText(price, cost) },
  { order: "errors", label: "Errors", figure: (cost) => number(cost.errors) },
  { order: "duration", label: "Time", figure: (cost) => elapsed(cost.duration_ms) },
];

export function RunTable({ page, filters }: { page: Routes["runs/recent"][1]; filters: RunFilters }) {
  const hasPrices = Object.keys(page.prices ?? {}).length > 0;
  const columns = COLUMNS.filter(({ order }) => hasPrices || order !== "dollars");
  const sortBy = (order: RunOrder) =>
    location.assign(changedList(filters, { order: order === filters.order ? "" : order }));
  return (
    <table class="results run-table">
      <thead>
        <tr>
          <th>Run</th>
          {columns.map(({ order, label }) => (
            <th key={order} class={order} aria-sort={order === filters.order ? "descending" : undefined}>
              <button class="link" onClick={() => sortBy(order)}>
                {label}
                {order === filters.order && <span aria-hidden>&nbsp;↓</span>}
              </button>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {page.runs.map((run) => (
          <tr key={run.id}>
            <td class="title">
              <a href={href(`runs/${run.id}`, filters)}>{run.task || run.name}</a>
              <p class="meta">
                <RunFacts run={run} score={page.scores?.[run.id]} isBrief />
                {page.costs?.[run.id]?.unanswered && <span class="badge warn">no answer from the provider</span>}
              </p>
              <FeedbackLines lines={page.feedback?.[run.id]} />
            </td>
            <Figures columns={columns} cost={page.costs?.[run.id]} price={page.prices?.[run.id]} />
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Figures({ columns, cost, price }: { columns: Column[]; cost?: RunCost; price?: RunPrice }) {
  if (!cost || !hasUsage(cost))
    return (
      <td class="aside" colSpan={columns.length}>
        {cost ? "no turn" : "not measured"}
      </td>
    );
  return columns.map(({ order, label, figure }) => (
    <td key={order} data-label={label} class={order === "errors" && cost.errors > 0 ? "bad" : undefined}>
      {figure(cost, price)}
    </td>
  ));
}
