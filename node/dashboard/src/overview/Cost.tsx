import type { Counts } from "../api/types";
import { compact, number, plural } from "../format";
import { Card } from "../ui/Card";

export function Cost({ totals: { added_tokens, writer_tokens, writer_calls } }: { totals: Counts }) {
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
          <dt>The lesson-writing model</dt>
          <dd>{number(writer_tokens)}</dd>
          <dd class="meta">{plural(writer_calls, "call")}, screening included</dd>
        </div>
      </dl>
    </Card>
  );
}
