import { bankName, useNode } from "../api/node";
import type { Bank, BankHealth, Mailbox } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, sentence } from "../format";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { MemberTable } from "./MemberTable";
import { PeerGraph } from "./PeerGraph";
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
  // Without a mailbox, this only means that every peer is offline, as laptops are at night.
  const isWaiting = health?.state === "cut-off" && !mailbox;
  const summary = (
    <p class="meta">
      <span>{bank.public ? "public" : "private"}</span>
      <span>{plural(bank.lessons, "lesson")}</span>
      {!!health?.missing_records && <span>{plural(health.missing_records, "record")} to fetch</span>}
      {health && <Badge state={isWaiting ? "waiting" : health.state} />}
    </p>
  );
  return (
    <Card title={`Bank ${bankName(useNode().banks, bank.id)}`} aside={summary}>
      <Loaded query={query}>
        {(list) => (
          <>
            {isWaiting && (
              <div class="notice">
                No other member is connected now. Agents keep their lessons, and new ones sync when a member is back.
                <details>
                  <summary>If they are online</summary>
                  {sentence(health.problem?.replace(/^cut off: /, "") ?? "")}
                </details>
              </div>
            )}
            {[(isWaiting ? null : health?.problem) ?? list.refusal, ...list.warnings].map(
              (text) =>
                text && (
                  <p key={text} class="notice warn">
                    {sentence(text)}
                  </p>
                ),
            )}
            {peers.length > 0 || list.members.length > 1 ? (
              <div class="network">
                {peers.length > 0 && <PeerGraph peers={peers} list={list} />}
                <MemberTable list={list} peers={peers} mailbox={mailbox} />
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
