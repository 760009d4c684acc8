// Package answers implements the RPCs of answers, conversations and tenants' own LLMs. It admits a question, and
// streams, charges and stores what package answering makes of it.
//
// Around the stages of an answer, it does the following:
//   - It chooses the tenant's own LLM or the server's, once for each question (llms.go).
//   - It parses attachments on this node before their question is queued (attachments_parse.go). They reach no grain,
//     except as queries.
//   - It passes a front end's task, such as writing a title, straight to the LLM, and keeps nothing of it (task.go).
//   - It keeps a background answer running after its caller has left. Other nodes follow and cancel that answer
//     through entries in the store (background.go).
//   - It gives a question to analytics when its answer has ended (analytics.go). Package review joins feedback and
//     unanswered questions with the answers in package answerlog.
package answers
