import type { Counts } from "../api/types";
import { compact, number, plural } from "../format";
import { Card } from "../ui/Card";

export function Cost({ totals }: { totals: Counts }) {
  const { added_tokens, writer_tokens, writer_calls, cut_off_calls, cut_off_tokens } = totals;
  return (
    <Card title="Cost" aside={<span class="meta">This site</span>}>
      <p class="headline">
        <strong class="figure">{compact(added_tokens + writer_tokens)}</strong> tokens
      </p>
      <dl class="costs">
        <div>
          <dt>Added to agents' requests</dt>
          <dd>{number(added_tokens)}</dd>
          <dd class="meta">Estimated, and counted in every request</dd>
        </div>
        <div>
          <dt>The learning model</dt>
          <dd>{number(writer_tokens)}</dd>
          <dd class="meta">{plural(writer_calls, "call")}, safety checks included</dd>
        </div>
      </dl>
      {!!cut_off_calls && (
        <p class="meta">
          Not counted, but perhaps billed: {plural(cut_off_calls, "call")} cut off before the answer, with about{" "}
          {number(cut_off_tokens ?? 0)} tokens of prompts.
        </p>
      )}
    </Card>
  );
}
