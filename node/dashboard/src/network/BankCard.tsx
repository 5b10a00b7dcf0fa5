import { bankName, useNode } from "../api/node";
import type { Bank, BankHealth, Mailbox } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, sentence } from "../format";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { FleetSummary } from "./FleetSummary";
import { MemberTable } from "./MemberTable";
import { MAX_DRAWN, PeerGraph } from "./PeerGraph";
import { SplitNotice } from "./SplitNotice";
import { Unshared } from "./Unshared";

interface Props {
  bank: Bank;
  health?: BankHealth;
  mailbox?: Mailbox;
  /** Whether this node is in any team that syncs through git. */
  hasTeam?: boolean;
}

export function BankCard({ bank, health, mailbox, hasTeam = false }: Props) {
  const query = useQuery("bank/members", { bank: bank.id });
  const peers = health?.peers ?? [];
  const members = health?.members ?? [];
  const splitSince = health?.state === "refused" ? null : health?.split_since;
  const isSplit = health?.state === "behind" && Boolean(splitSince);
  const isLarge = peers.length > MAX_DRAWN;
  // The daemon expects none of the members to be online, as with laptops at night.
  const isWaiting = health?.state === "alone" && members.length > 0;
  const problem = isSplit ? null : health?.problem;
  const summary = (
    <p class="meta">
      <span>{bank.public ? "public" : "private"}</span>
      <span>{plural(bank.lessons, "lesson")}</span>
      {!!health?.missing_records && <span>{plural(health.missing_records, "record")} to fetch</span>}
      {health && <Badge state={isWaiting ? "members offline" : isSplit ? "split" : health.state} />}
    </p>
  );
  return (
    <Card title={`Bank ${bankName(useNode().banks, bank.id)}`} aside={summary}>
      <Loaded query={query}>
        {(list) => (
          <>
            {splitSince && <SplitNotice since={splitSince} members={members} />}
            {isWaiting && (
              <p class="notice">
                No other member is connected now. Agents keep their lessons, and new ones sync when a member is back.
              </p>
            )}
            {problem && <p class="notice bad">{sentence(problem)}</p>}
            {[!problem && list.refusal, ...list.warnings].map(
              (text) =>
                text && (
                  <p key={text} class="notice warn">
                    {sentence(text)}
                  </p>
                ),
            )}
            {isLarge && <FleetSummary members={members} />}
            {peers.length > 0 || list.members.length > 1 ? (
              <div class="network">
                {peers.length > 0 && !isLarge && <PeerGraph peers={peers} members={members} list={list} />}
                <MemberTable bank={bank.id} list={list} health={health} mailbox={mailbox} />
              </div>
            ) : (
              <Unshared bank={bank} mailbox={mailbox} hasTeam={hasTeam} />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
