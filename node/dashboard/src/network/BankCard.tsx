import { bankName, useNode } from "../api/node";
import type { Bank, BankHealth, Mailbox } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, sentence } from "../format";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { MemberTable } from "./MemberTable";
import { PeerGraph } from "./PeerGraph";

export function BankCard({ bank, health, mailbox }: { bank: Bank; health?: BankHealth; mailbox?: Mailbox }) {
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
              <Unshared bank={bank} />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Unshared({ bank }: { bank: Bank }) {
  return bank.name === "hooks-local" ? (
    <Empty title="This bank stays on this machine">
      To share what hooks learn, choose another bank with <code>folklore install --bank</code>.
    </Empty>
  ) : (
    <Empty title="No peers yet">
      Run <code>folklore bank invite {bank.id.slice(0, 8)} --name NAME</code> here, then{" "}
      <code>folklore bank join TICKET</code> on another machine.
    </Empty>
  );
}
