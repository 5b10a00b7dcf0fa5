import { render } from "preact";
import { App } from "./shell/App";
import { redeemLink } from "./shell/login";
import { followTheme } from "./shell/theme";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/charts.css";
import "./styles/lessons.css";
import "./styles/history.css";
import "./styles/runs.css";
import "./styles/mistakes.css";

followTheme();
void redeemLink();
addEventListener("hashchange", () => void redeemLink());
render(<App />, document.body);
