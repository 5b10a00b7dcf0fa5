//! The dashboard's built files, which the daemon embeds. `npm run build` writes them to `dist`.

/// Path, media type and content.
pub const FILES: [(&str, &str, &str); 5] = [
    ("/ui/", "text/html; charset=utf-8", include_str!("dist/index.html")),
    ("/ui/app.js", "text/javascript; charset=utf-8", include_str!("dist/app.js")),
    ("/ui/app.css", "text/css; charset=utf-8", include_str!("dist/app.css")),
    ("/ui/icon.svg", "image/svg+xml", include_str!("dist/icon.svg")),
    ("/ui/licenses.txt", "text/plain; charset=utf-8", include_str!("dist/licenses.txt")),
];
