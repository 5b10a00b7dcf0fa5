import { useState } from "preact/hooks";
import type { RuleHistory } from "../api/types";
import { type Query, useQuery } from "../api/useQuery";
import { plural } from "../format";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { ChangeItem } from "./ChangeItem";
import { RestoreVersionButton } from "./RestoreButtons";
import { SourceRuns } from "./SourceRuns";

const FIRST_RUNS = 3;

/** One page of the history that the lesson `id` is a part of. */
export function useVersions(id: string, bank?: string, from?: string): Query<RuleHistory> {
  return useQuery("show/history", { id, bank, from, runs: FIRST_RUNS });
}

interface Props {
  id: string;
  bank: string;
  query: Query<RuleHistory>;
}

export function Versions(props: Props) {
  const total = props.query.data?.total ?? 0;
  return (
    <Card title="Versions" aside={total > 1 && <span class="meta">{plural(total, "change")}, newest first</span>}>
      <VersionList {...props} />
    </Card>
  );
}

function VersionList({ id, bank, query }: Props) {
  const [showsOlder, setShowsOlder] = useState(false);
  const latestWithRuns = query.data?.changes.find(({ sources }) => sources?.length);
  return (
    <Loaded query={query}>
      {({ changes, next }) => (
        <>
          <ol class="timeline">
            {changes.map((version) => (
              <ChangeItem
                key={version.kind + version.id}
                change={version}
                listed={changes}
                bank={bank}
                action={<RestoreVersionButton version={version} bank={bank} />}
              >
                <SourceRuns version={version} bank={bank} open={version.id === id || version === latestWithRuns} />
              </ChangeItem>
            ))}
          </ol>
          {next && showsOlder && <OlderVersions id={id} bank={bank} from={next} />}
          {next && !showsOlder && (
            <div class="actions">
              <button onClick={() => setShowsOlder(true)}>Show older versions</button>
            </div>
          )}
        </>
      )}
    </Loaded>
  );
}

function OlderVersions({ id, bank, from }: { id: string; bank: string; from: string }) {
  return <VersionList id={id} bank={bank} query={useVersions(id, bank, from)} />;
}
