package console

import "strings"

// taskGroup is one card of the page Tasks.
type taskGroup struct {
	Title string
	Tasks []task
}

func taskGroups() []taskGroup {
	return []taskGroup{}
}

func tasksSection() section {
	pages := []page{{pattern: "GET /tasks", load: func(*request) (*content, error) {
		return &content{title: "Tasks", template: "forms", data: taskGroups()}, nil
	}}}
	for _, g := range taskGroups() {
		for _, t := range g.Tasks {
			if strings.HasPrefix(t.Path, "/tasks/") { // the other tasks belong to their own sections
				pages = append(pages, t.pages()...)
			}
		}
	}
	return section{Name: "Tasks", Path: "/tasks", Icon: "M4 20l1-4L16 5l3 3L8 19zM14 7l3 3", pages: pages}
}
