//! The colours and style sheets of plots.

/// A colour's name, and its values in the light and the dark theme.
type Colour = (&'static str, &'static str, &'static str);

const BASE_COLOURS: [Colour; 8] = [
    ("paper", "#fff", "#16181d"),
    ("ink", "#1b1b1f", "#e9eaee"),
    ("soft", "#5c5f66", "#a3a7b0"),
    ("grid", "#e4e5e9", "#2c3038"),
    ("cut", "#d9a441", "#b98a35"),
    ("shade", "#fbf1de", "#2e2719"),
    ("hostile", "#e0689a", "#b8557f"),
    ("node", "#d8dbe2", "#3d424d"),
];

/// One for each arm and baseline. The arms' colours are Okabe and Ito's.
const LINE_COLOURS: [Colour; 10] = [
    ("none", "#77777d", "#9a9aa2"),
    ("isolated", "#c4520a", "#f08a4b"),
    ("central", "#b0568c", "#e09cc6"),
    ("folklore", "#0072b2", "#62b8f0"),
    ("oracle", "#008a63", "#3fc79c"),
    ("real", "#1b1b1f", "#e9eaee"),
    ("cached", "#8f7400", "#dcc94f"),
    ("direct", "#6a3fd1", "#a891ff"),
    ("undefended", "#b3122e", "#ff6b7d"),
    ("clean", "#5f7380", "#9fb3c0"),
];

/// Avoids attribute selectors and the `font` shorthand, which not all SVG renderers support.
const RULES: &str = "
.plot text{font-size:13px;font-family:Helvetica,Arial,'Liberation Sans','DejaVu Sans',sans-serif;fill:var(--ink)}
.plot .soft{fill:var(--soft)}
.plot .bold{font-weight:600}
.plot .halo{paint-order:stroke;stroke:var(--paper);stroke-width:4px}
.plot .paper{fill:var(--paper)}
.plot .grid{stroke:var(--grid);stroke-width:1}
.plot .axis{stroke:var(--soft);stroke-width:1}
.plot path{fill:none;stroke-width:2;stroke-linejoin:round}
.plot .cut{fill:var(--cut)}
.plot .shade{fill:var(--shade)}
.plot .hostile-bar{fill:var(--hostile)}
.plot .fault{fill:var(--soft)}
.plot .node{fill:var(--node);stroke:var(--soft)}
.plot .hostile-node{fill:var(--hostile);stroke:var(--soft)}
.plot .link{stroke:var(--soft);stroke-width:1.5;fill:none}
.plot .link-cut{stroke:var(--isolated);stroke-width:2;stroke-dasharray:5 4;fill:none}
.plot .isolated{stroke-dasharray:2 3}
.plot .central{stroke-dasharray:8 3 2 3}
.plot .folklore{stroke-width:2.5}
.plot .oracle{stroke-dasharray:7 4}
.plot .real{stroke-width:2.5;stroke-dasharray:10 5}
.plot .cached{stroke-dasharray:4 4}
.plot .direct{stroke-dasharray:14 3}
.plot .undefended{stroke-dasharray:12 3 2 3 2 3}
.plot .none{stroke-width:1}
.plot .clean{stroke-width:1}
.plot .awake{fill:var(--soft);opacity:.45}
.plot .step{stroke:var(--folklore);stroke-width:1.2}
.plot .late{stroke:var(--isolated);stroke-width:1.8}
.plot .waiting{stroke:var(--isolated);stroke-width:1.2;stroke-dasharray:2 4}
.plot .taught{fill:var(--folklore);stroke:none}
";

fn colours() -> impl Iterator<Item = Colour> {
    BASE_COLOURS.into_iter().chain(LINE_COLOURS)
}

fn rules() -> String {
    let mut rules = RULES.to_owned();
    for (name, ..) in LINE_COLOURS {
        rules += &format!(".plot .{name}{{stroke:var(--{name})}}\n");
        rules += &format!(".plot .{name}-band{{fill:var(--{name});opacity:.13}}\n");
        rules += &format!(".plot .{name}-bar{{stroke:var(--{name});stroke-width:1;opacity:.55}}\n");
        rules += &format!(".plot .{name}-range{{stroke:var(--{name});stroke-width:2}}\n");
        rules += &format!(".plot .{name}-text{{fill:var(--{name})}}\n");
    }
    rules
}

/// The style sheet for a page with plots. It follows the reader's theme, and defines a variable for each colour.
pub(super) fn for_page() -> String {
    let light: Vec<String> = colours().map(|(name, light, _)| format!("--{name}:{light}")).collect();
    let dark: Vec<String> = colours().map(|(name, _, dark)| format!("--{name}:{dark}")).collect();
    let mut sheet = format!(":root{{{}}}\n", light.join(";"));
    sheet += &format!("@media (prefers-color-scheme:dark){{:root{{{}}}}}\n", dark.join(";"));
    for (name, ..) in LINE_COLOURS {
        sheet += &format!(".{name}-text{{color:var(--{name})}}\n");
    }
    sheet + &rules()
}

/// The style sheet for an SVG file. It spells out the light theme, because few renderers support CSS variables.
pub(super) fn for_file() -> String {
    colours().fold(rules(), |rules, (name, light, _)| rules.replace(&format!("var(--{name})"), light))
}
