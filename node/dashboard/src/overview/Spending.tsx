import type { ModelSpending, Money } from "../api/types";
import { number, plural } from "../format";
import { Card } from "../ui/Card";
import { dollars, signedDollars } from "./dollars";
import { MissingPrices, pricedName } from "./prices";

interface Props {
  models: ModelSpending[];
  money: Money | null | undefined;
  hasControlGroup: boolean;
}

/** Each model's tokens in the period, and the money if the settings have prices. */
export function Spending({ models, money, hasControlGroup }: Props) {
  if (models.length === 0) return null;
  return (
    <Card title={money ? "Money" : "Models"} aside={<span class="meta">This site</span>}>
      {money && <Sums money={money} hasControlGroup={hasControlGroup} />}
      <div class="scroll" role="group" aria-label="Tokens by model" tabIndex={0}>
        <table class="agents">
          <thead>
            <tr>
              <th>Model</th>
              <th>Role</th>
              <th class={money ? "wide-only" : undefined}>Input</th>
              <th class="wide-only">Of it cached</th>
              <th class="wide-only">Cache writes</th>
              <th class={money ? "wide-only" : undefined}>Output</th>
              {money && <th>Cost</th>}
            </tr>
          </thead>
          <tbody>
            {models.map((spending) => (
              <ModelRow key={`${spending.role} ${pricedName(spending)}`} spending={spending} hasPrices={!!money} />
            ))}
          </tbody>
        </table>
      </div>
      {!money && (
        <p class="aside">
          To see money, give each model <code>input</code> and <code>output</code> under <code>[prices."MODEL"]</code>{" "}
          in the data directory's <code>folklore.toml</code>, in dollars for a million tokens, and restart the daemon.
        </p>
      )}
    </Card>
  );
}

function Sums({
  money: { agents, writer, saved, unpriced, missing_prices = [] },
  hasControlGroup,
}: {
  money: Money;
  hasControlGroup: boolean;
}) {
  return (
    <>
      <dl class="costs">
        <div>
          <dt>{saved && saved.dollars.estimate < 0 ? "Lost to memory" : "Saved by memory"}</dt>
          <dd>{saved ? dollars(saved.dollars.estimate) : "Not known"}</dd>
          <dd class="meta">
            {saved && savingText(saved)}
            {!saved &&
              (hasControlGroup
                ? "Each group needs 30 conversations, and each model its prices"
                : "Only a control group can tell")}
          </dd>
        </div>
        <div>
          <dt>Spent by agents' models, in ended runs</dt>
          <dd>{dollars(agents)}</dd>
        </div>
        <div>
          <dt>Spent by the learning model</dt>
          <dd>{dollars(writer)}</dd>
        </div>
      </dl>
      {unpriced.length > 0 && (
        <p class="notice warn">
          Without all their prices, and so in none of these sums: {unpriced.join(", ")}.{" "}
          <MissingPrices settings={missing_prices} />
        </p>
      )}
    </>
  );
}

function savingText({ dollars: { low, high }, conversations }: NonNullable<Money["saved"]>): string {
  const interval = `95% interval of the saving: ${signedDollars(low)} to ${signedDollars(high)}`;
  const chance = low <= 0 && high >= 0 ? ", so it may be chance" : "";
  return `In ${plural(conversations, "conversation")} with lessons, after the learning model's cost. ${interval}${chance}`;
}

function ModelRow({ spending, hasPrices }: { spending: ModelSpending; hasPrices: boolean }) {
  const about = spending.estimated ? "~" : "";
  // A phone has room for the tokens or for their cost.
  const tokensClass = hasPrices ? "wide-only" : undefined;
  return (
    <tr>
      <td>{pricedName(spending)}</td>
      <td>{spending.role === "writer" ? "learning" : spending.role}</td>
      <td class={tokensClass}>{about + number(spending.input_tokens ?? 0)}</td>
      <td class="wide-only">{number(spending.cached_input_tokens ?? 0)}</td>
      <td class="wide-only">{number(spending.cache_write_tokens ?? 0)}</td>
      <td class={tokensClass}>{about + number(spending.output_tokens ?? 0)}</td>
      {hasPrices && <td>{typeof spending.dollars === "number" ? about + dollars(spending.dollars) : "No price"}</td>}
    </tr>
  );
}
