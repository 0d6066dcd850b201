/* Follows the log on its page, and searches while the reader types. It asks only for new lines,
 * less often while there are none, and not at all while the page is hidden. */
"use strict";
(() => {
    const BUSY_MS = 1000;
    const IDLE_MS = 8000;
    const TYPING_MS = 300;
    const ANSWER_MS = 15000;
    const LINES_MAX = 1000; // older ones are removed
    const $ = (id) => document.getElementById(id);
    const list = $("lines"), form = $("search"), state = $("following");
    const isOwnPage = location.pathname === "/log"; // an app's view begins without lines
    let cursor = list.dataset.cursor; // "": the next answer replaces all lines
    let pause = BUSY_MS;
    let timer = 0;
    let turn = 0; // the answer to an earlier turn is outdated

    const query = (more) =>
        new URLSearchParams({...Object.fromEntries(new FormData(form)), ...more})
            .toString()
            .replaceAll("+", "%20");

    function setLive(live)
    {
        state.hidden = false;
        state.className = live ? "age live" : "age stale";
        const text = live ? "live" : "no answer";
        if (state.textContent !== text)
            state.textContent = text;
    }

    function show(html)
    {
        const fresh = new DOMParser().parseFromString(html, "text/html");
        const lines = fresh.getElementById("lines");
        const atEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 40;
        pause = lines.children.length > 0 ? BUSY_MS : Math.min(pause * 1.5, IDLE_MS);
        if (!cursor)
            list.replaceChildren();
        list.append(...lines.children);
        while (list.children.length > LINES_MAX)
            list.firstElementChild.remove();
        cursor = lines.dataset.cursor;
        for (const id of ["none", "problems"])
            $(id).textContent = fresh.getElementById(id).textContent;
        if (atEnd)
            list.scrollTop = list.scrollHeight;
    }

    async function ask(own)
    {
        let html = null;
        try {
            const answer =
                await fetch(`/log?${query({follow : 1, after : cursor})}`,
                            {cache : "no-store", signal : AbortSignal.timeout(ANSWER_MS)});
            if (answer.ok)
                html = await answer.text();
        } catch { /* shown below */
        }
        if (own !== turn)
            return;
        setLive(html !== null);
        if (html !== null)
            show(html);
        else
            pause = IDLE_MS;
        schedule(pause);
    }

    function schedule(ms)
    {
        clearTimeout(timer);
        turn += 1;
        if (!document.hidden && list.isConnected)
            timer = setTimeout(ask, ms, turn);
    }

    function search(ms)
    {
        cursor = "";
        if (isOwnPage)
            history.replaceState(null, "", `/log?${query({})}`);
        schedule(ms);
    }

    form.addEventListener("input", () => search(TYPING_MS));
    form.addEventListener("submit", (event) => {
        event.preventDefault();
        search(0);
    });
    document.addEventListener("visibilitychange", () => schedule(0));
    list.scrollTop = list.scrollHeight;
    setLive(true);
    schedule(isOwnPage ? pause : 0);
})();
