import { Page } from "../ui/Page";

export function Disconnected({ onRetry }: { onRetry: () => void }) {
  return (
    <main class="sign-in card stack">
      <img src="icon.svg" alt="" width="44" height="44" />
      <Page title="No daemon answers here">
        <p>
          <HowToReconnect />
        </p>
        <p>If only the network was down, this session may still be valid.</p>
        <div class="actions">
          <button onClick={onRetry}>Try again</button>
        </div>
      </Page>
    </main>
  );
}

export function HowToReconnect() {
  return (
    <>
      A restart ends this session, and may change the daemon's port: run <code>folklore ui</code> for a new link. If the
      daemon has stopped, first run <code>folklore up --detach</code>.
    </>
  );
}
