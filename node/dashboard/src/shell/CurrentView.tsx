import { BriefingsPage } from "../briefings/BriefingsPage";
import { LessonPage } from "../lessons/LessonPage";
import { LessonsPage } from "../lessons/LessonsPage";
import { ReviewPage } from "../lessons/ReviewPage";
import { MistakesPage } from "../mistakes/MistakesPage";
import { NetworkPage } from "../network/NetworkPage";
import { PeerPage } from "../network/PeerPage";
import { OverviewPage } from "../overview/OverviewPage";
import { ProjectPage } from "../projects/ProjectPage";
import { route } from "../router";
import { RunPage } from "../runs/RunPage";
import { RunsPage } from "../runs/RunsPage";
import { useStore } from "../store";

export function CurrentView() {
  const { view, id, params } = useStore(route);
  switch (view) {
    case "mistakes":
      return <MistakesPage />;
    case "projects":
      return <ProjectPage params={params} />;
    case "lessons":
      return id ? (
        <LessonPage key={id} id={id} bank={params.get("bank") ?? undefined} />
      ) : (
        <LessonsPage params={params} />
      );
    case "briefings":
      return <BriefingsPage params={params} />;
    case "review":
      return <ReviewPage />;
    case "runs":
      return id ? (
        <RunPage key={id} id={id} filters={Object.fromEntries(params)} />
      ) : (
        <RunsPage filters={Object.fromEntries(params)} />
      );
    case "network":
      return id ? <PeerPage key={id} node={id} bank={params.get("bank") ?? undefined} /> : <NetworkPage />;
    default:
      return <OverviewPage />;
  }
}
