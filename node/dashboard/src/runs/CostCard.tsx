import type { RunCost, RunPrice } from "../api/types";
import { number } from "../format";
import { MissingPrices, pricedName } from "../overview/prices";
import { Card } from "../ui/Card";
import { elapsed, EstimateNote, priceText, tokenCount } from "./cost";

export function CostCard({ cost, price }: { cost: RunCost; price?: RunPrice | null }) {
  const { input_tokens = 0, cached_input_tokens = 0 } = cost;
  const share = Math.floor((100 * cached_input_tokens) / input_tokens);
  const figures = {
    Money: price && priceText(price, cost),
    Turns: number(cost.turns),
    // An earlier release has not counted them.
    "Tool calls": !!cost.tool_calls && number(cost.tool_calls),
    Time: elapsed(cost.duration_ms),
    Errors: number(cost.errors),
    "Input tokens": tokenCount(input_tokens, cost),
    // An estimate says nothing about a cache.
    "Cached input": cached_input_tokens > 0 ? `${number(cached_input_tokens)} (${share}%)` : !cost.estimated && "0",
    "Cache writes": !!cost.cache_write_tokens && number(cost.cache_write_tokens),
    "Output tokens": tokenCount(cost.output_tokens, cost),
  };
  return (
    <Card title="Cost">
      <dl class="run-cost">
        {Object.entries(figures).map(
          ([label, figure]) =>
            figure && (
              <div key={label}>
                <dt>{label}</dt>
                <dd>{figure}</dd>
              </div>
            ),
        )}
      </dl>
      {cost.models && <p class="meta">By {cost.models.map(pricedName).join(", ")}</p>}
      {price && price.missing_prices.length > 0 && (
        <p class="notice warn">
          <MissingPrices settings={price.missing_prices} />
        </p>
      )}
      {cost.estimated && <EstimateNote />}
    </Card>
  );
}
