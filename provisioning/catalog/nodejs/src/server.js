// A web server that finishes its requests when Covey stops it.
import { createServer } from "node:http";

const server = createServer((request, response) => {
  response.end(`Hello from ${process.env.INSTANCE}\n`);
});
server.listen(process.env.PORT, process.env.HOST);
process.on("SIGTERM", () => server.close());
